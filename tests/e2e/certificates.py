# SPDX-License-Identifier: Apache-2.0
"""A temporary certificate authority for tests, created with openssl."""
import pathlib

from p2pos import run

CURVE = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


class Authority:
    """Programs trust this CA when SSL_CERT_FILE or NODE_EXTRA_CA_CERTS is set to `path`."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.dir = directory
        self.path = self.dir / "authority.pem"
        run(["openssl", "req", "-x509", *CURVE, "-keyout", str(self.dir / "authority.key"), "-out", str(self.path),
             "-subj", "/CN=test authority", "-days", "30"])

    def sign(self, cert: pathlib.Path, key: pathlib.Path, names: str = "DNS:localhost,IP:127.0.0.1", days: int = 30) -> None:
        """Writes a certificate for these names, and its key."""
        request, extensions = self.dir / "request.pem", self.dir / "extensions"
        extensions.write_text(f"subjectAltName={names}\n")
        run(["openssl", "req", "-new", *CURVE, "-keyout", str(key), "-out", str(request), "-subj", "/CN=node"])
        run(["openssl", "x509", "-req", "-in", str(request), "-CA", str(self.path), "-CAkey", str(self.dir / "authority.key"),
             "-CAcreateserial", "-extfile", str(extensions), "-days", str(days), "-out", str(cert)])
