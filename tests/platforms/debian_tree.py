# SPDX-License-Identifier: Apache-2.0
"""Unpacks Debian packages of any release and architecture into a directory, without installing them.

APT runs with its own sources, lists and package status, so the host's packages are not changed. It uses the host's
mirror, and verifies the downloads with Debian's archive keyring.
"""
import os
import pathlib
import shutil
import subprocess
import tempfile
from collections.abc import Sequence

ROOT = pathlib.Path(__file__).resolve().parents[2]
TREES = ROOT / "build" / "platforms"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
EXTRACT = 'dpkg-deb --fsys-tarfile "$1" | tar -x --keep-directory-symlink -C "$2"'


def find_mirror() -> str:
    found = subprocess.run(["bash", "-c", ". tests/lib/machines.bash && machines_mirror"], cwd=ROOT, check=False,
                           stdout=subprocess.PIPE, text=True).stdout.strip()
    if not found:
        raise OSError("the APT sources of this host name no Debian mirror")
    return found


def download(work: pathlib.Path, suites: Sequence[str], architecture: str, packages: Sequence[str]) -> None:
    """Downloads the packages and their dependencies to work/archives."""
    for folder in ("lists/partial", "archives/partial", "empty"):
        (work / folder).mkdir(parents=True)
    (work / "status").touch()
    (work / "sources.list").write_text("".join(
        f"deb [arch={architecture} signed-by={KEYRING} target=Packages] {find_mirror()} {suite} main\n"
        for suite in suites))
    settings = {
        "Dir::State": work, "Dir::State::status": work / "status", "Dir::Cache": work,
        "Dir::Etc::SourceList": work / "sources.list", "Dir::Etc::SourceParts": work / "empty",
        "Dir::Etc::Preferences": os.devnull, "Dir::Etc::PreferencesParts": work / "empty",
        "APT::Architecture": architecture, "APT::Architectures": architecture, "APT::Install-Recommends": "false",
    }
    # The host's configuration may name a proxy, so it applies. Its hooks would act on the host's own caches.
    hooks = [f"#clear APT::Update::{hook};\n" for hook in ("Pre-Invoke", "Post-Invoke", "Post-Invoke-Success")]
    (work / "apt.conf").write_text("".join([*hooks, *(f'{key} "{value}";\n' for key, value in settings.items())]))
    apt = ["apt-get", "-qq", "-c", str(work / "apt.conf")]
    subprocess.run([*apt, "update", "--error-on=any"], check=True)
    subprocess.run([*apt, "install", "--download-only", *packages], check=True)


def unpack(name: str, suites: Sequence[str], architecture: str, packages: Sequence[str]) -> pathlib.Path:
    """Returns the tree with the packages and their dependencies. A later call with the same request reuses it."""
    tree, request = TREES / name, " ".join([*suites, architecture, *packages])
    stamp = tree / "request"
    if stamp.exists() and stamp.read_text() == request:
        return tree
    print(f"downloading {name}", flush=True)
    shutil.rmtree(tree, ignore_errors=True)
    (tree / "usr/lib").mkdir(parents=True)
    (tree / "lib").symlink_to("usr/lib")  # Debian 12 still ships files under both names
    with tempfile.TemporaryDirectory(prefix="p2pos-apt-") as temporary:
        work = pathlib.Path(temporary)
        work.chmod(0o755)  # APT downloads as the user _apt
        download(work, suites, architecture, packages)
        for package in work.glob("archives/*.deb"):
            subprocess.run(["bash", "-o", "pipefail", "-c", EXTRACT, "-", package, tree], check=True)
    # An absolute link would lead to the host's files.
    for link in [path for path in tree.rglob("*") if path.is_symlink() and path.readlink().is_absolute()]:
        target = tree / link.readlink().relative_to("/")
        link.unlink()
        link.symlink_to(os.path.relpath(target, link.parent))
    stamp.write_text(request)
    return tree
