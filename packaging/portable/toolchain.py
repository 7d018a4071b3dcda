# SPDX-License-Identifier: Apache-2.0
"""Writes a directory for `make TOOLCHAIN=DIR`, which builds programs that run with glibc 2.31 or later."""
import argparse
import pathlib
import shlex
import subprocess
import sys

import debian_tree

TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu"}
# The server provides these libraries, so the oldest supported versions are linked against. cmocka is for unit tests.
SYSTEM_SUITES = ["bullseye"]
SYSTEM_PACKAGES = ["libc6-dev", "libmnl-dev", "libnftnl-dev", "libp11-kit-dev", "libpq-dev", "libsmartcols-dev",
                   "libsystemd-dev", "zlib1g-dev", "libcmocka-dev"]
# These become part of the programs, so they come from a release that gets security updates.
BUNDLED_SUITES = ["bookworm", "bookworm-security"]
BUNDLED_PACKAGES = ["libc-ares-dev", "libgmp-dev", "libgnutls28-dev", "libidn2-dev", "libjansson-dev",
                    "libminiupnpc-dev", "libsodium-dev", "libsqlite3-dev", "libtasn1-6-dev", "libunistring-dev",
                    "libuv1-dev", "nettle-dev", "uthash-dev"]
# Newer than those of Debian 11. The programs find out at run time what the kernel supports.
KERNEL_HEADERS = "linux-libc-dev"
LINKER_SCRIPTS = {
    "libgnutls.so": "GROUP(libgnutls.a -lhogweed -lnettle -lgmp -ltasn1 -lidn2 -lunistring -lp11-kit)",
    "libuv.so": "GROUP(libuv_a.a)",
}
# Debian's copyright files only refer to these texts, which other systems lack.
LICENCES = ["Apache-2.0", "GPL-2", "GPL-3", "LGPL-2.1", "LGPL-3"]


def unpack_libraries(root: pathlib.Path, architecture: str) -> dict[str, debian_tree.Package]:
    """Returns the bundled packages."""
    libraries = root / "usr/lib" / TRIPLETS[architecture]
    debian_tree.unpack(root, SYSTEM_SUITES, architecture, SYSTEM_PACKAGES)
    shared = set(libraries.glob("*.so"))
    sources = debian_tree.unpack(root, BUNDLED_SUITES, architecture, [*BUNDLED_PACKAGES, KERNEL_HEADERS],
                                 with_dependencies=False)
    del sources[KERNEL_HEADERS]
    # Without its .so link, the linker takes the static form of a library.
    for link in set(libraries.glob("*.so")) - shared:
        link.unlink()
    for name, script in LINKER_SCRIPTS.items():
        (libraries / name).write_text(f"{script}\n")
    return sources


def compute_serial(packages: dict[str, debian_tree.Package]) -> int:
    """Rises with each update. The latest date alone would miss an update that has waited for a point release."""
    return sum(package.timestamp // 3600 for package in packages.values())


def format_notice(root: pathlib.Path, sources: dict[str, debian_tree.Package]) -> bytes:
    sections = {package.source: root / "usr/share/doc" / name / "copyright" for name, package in sources.items()}
    sections |= {f"licence {name}": pathlib.Path("/usr/share/common-licenses", name) for name in LICENCES}
    return b"".join(f"==== {title}\n\n".encode() + file.read_bytes() + b"\n" for title, file in sections.items())


def write_wrapper(path: pathlib.Path, argv: list[str]) -> None:
    path.write_text(f'#!/bin/sh\nexec {shlex.join(argv)} "$@"\n')
    path.chmod(0o755)


def write_toolchain(directory: pathlib.Path, architecture: str) -> None:
    root, triplet = directory / "root", TRIPLETS[architecture]
    compiler, libraries = f"{triplet}-gcc", root / "usr/lib" / triplet
    own_headers = subprocess.check_output([compiler, "-print-file-name=include"], text=True).strip()
    directory.mkdir(parents=True)
    sources = unpack_libraries(root, architecture)
    # With --sysroot alone, Debian's compilers would still prefer their own C library.
    write_wrapper(directory / "gcc", [
        compiler, f"--sysroot={root}", "-nostdinc", f"-isystem{own_headers}", f"-isystem{root}/usr/include/{triplet}",
        f"-isystem{root}/usr/include", f"-B{libraries}", f"-L{libraries}", f"-Wl,-rpath-link={libraries}"])
    write_wrapper(directory / "pkg-config", [
        "env", "PKG_CONFIG_PATH=", f"PKG_CONFIG_SYSROOT_DIR={root}", f"PKG_CONFIG_LIBDIR={libraries}/pkgconfig",
        "pkg-config"])
    (directory / "serial").write_text(f"{compute_serial(sources)}\n")
    (directory / "notice").write_bytes(format_notice(root, sources))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("architecture", choices=TRIPLETS)
    parser.add_argument("directory", type=pathlib.Path, help="must not exist yet")
    args = parser.parse_args()
    try:
        write_toolchain(args.directory.resolve(), args.architecture)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"toolchain.py: {error}\n"
                 "The portable build needs a mirror of Debian 11 and 12, and debian-archive-keyring 2023.3 or later.\n"
                 "To build a package for this system's release instead: make deb LIBRARIES=system")


if __name__ == "__main__":
    main()
