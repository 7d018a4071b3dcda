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
from typing import NamedTuple

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
PUBLIC_MIRROR = "http://deb.debian.org"
ARCHIVE = "http://archive.debian.org"
EXTRACT = 'dpkg-deb --fsys-tarfile "$1" | tar -x --keep-directory-symlink -C "$2"'


class Package(NamedTuple):
    source: str  # name and version
    timestamp: int  # of its latest changelog entry


def read_timestamp(package: pathlib.Path) -> int:
    """Debian's builds put the date of the changelog into the header of each member of the ar archive."""
    with package.open("rb") as file:
        return int(file.read(36)[24:])


def list_mirrors(suite: str) -> list[str]:
    """The host's mirror may have only one release. A release moves to the archive after its support has ended."""
    label = "Debian-Security" if suite.endswith("-security") else "Debian"
    own = subprocess.run(["apt-get", "indextargets", "--format", "$(REPO_URI)", f"Label: {label}"],
                         check=False, capture_output=True, text=True).stdout.split()
    public = f"{PUBLIC_MIRROR}/{label.lower()}"
    return [own[0].rstrip("/") if own else public, public, f"{ARCHIVE}/{label.lower()}"]


def prepare_apt(work: pathlib.Path, suites: Sequence[str], architecture: str) -> list[str]:
    """Downloads the package lists, and returns the command that uses them."""
    for folder in ("lists/partial", "archives/partial", "empty"):
        (work / folder).mkdir(parents=True)
    (work / "status").touch()
    settings = {
        "Dir::State": work, "Dir::State::status": work / "status", "Dir::Cache": work,
        "Dir::Etc::SourceList": work / "sources.list", "Dir::Etc::SourceParts": work / "empty",
        "Dir::Etc::Preferences": os.devnull, "Dir::Etc::PreferencesParts": work / "empty",
        "APT::Architecture": architecture, "APT::Architectures": architecture, "APT::Install-Recommends": "false",
        "APT::Default-Release": "",
    }
    # The host's configuration may name a proxy, so it applies. Its hooks would act on the host's own caches.
    hooks = [f"#clear APT::Update::{hook};\n" for hook in ("Pre-Invoke", "Post-Invoke", "Post-Invoke-Success")]
    (work / "apt.conf").write_text("".join([*hooks, *(f'{key} "{value}";\n' for key, value in settings.items())]))
    apt = ["apt-get", "-qq", "-c", str(work / "apt.conf")]
    for mirrors in dict.fromkeys(zip(*map(list_mirrors, suites))):
        (work / "sources.list").write_text("".join(
            f"deb [arch={architecture} signed-by={KEYRING} target=Packages] {mirror} {suite} main\n"
            for mirror, suite in zip(mirrors, suites)))
        if subprocess.run([*apt, "update", "--error-on=any"], check=False).returncode == 0:
            return apt
    raise OSError(f"cannot download and verify the package lists of Debian {suites[0]} (see above)")


def make_links_relative(tree: pathlib.Path) -> None:
    """An absolute link would lead to the host's files."""
    for link in [path for path in tree.rglob("*") if path.is_symlink() and path.readlink().is_absolute()]:
        target = tree / link.readlink().relative_to("/")
        link.unlink()
        link.symlink_to(os.path.relpath(target, link.parent))


def unpack(tree: pathlib.Path, suites: Sequence[str], architecture: str, packages: Sequence[str],
           with_dependencies: bool = True) -> dict[str, Package]:
    """Adds the packages to the tree, and returns them by name."""
    if not tree.exists():
        (tree / "usr/lib").mkdir(parents=True)
        (tree / "lib").symlink_to("usr/lib")  # Debian 12 still ships files under both names
    sources = {}
    with tempfile.TemporaryDirectory(prefix="p2pos-apt-") as temporary:
        work = pathlib.Path(temporary)
        work.chmod(0o755)  # APT downloads as the user _apt
        apt = prepare_apt(work, suites, architecture)
        if os.geteuid() == 0:
            shutil.chown(work / "archives/partial", "_apt")
        verb = ["install", "--download-only"] if with_dependencies else ["download"]
        subprocess.run([*apt, *verb, *packages], cwd=work / "archives/partial", check=True)
        for package in sorted((work / "archives").rglob("*.deb")):
            subprocess.run(["bash", "-o", "pipefail", "-c", EXTRACT, "-", package, tree], check=True)
            name, source = subprocess.check_output(
                ["dpkg-deb", "--show", "--showformat=${Package} ${source:Package} ${source:Version}", package],
                text=True).split(" ", 1)
            sources[name] = Package(source, read_timestamp(package))
    make_links_relative(tree)
    return sources
