# SPDX-License-Identifier: Apache-2.0
"""A temporary certificate authority for tests, created with openssl."""
import pathlib
import time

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

    def sign_again(self, cert: pathlib.Path, age_h: int, left_h: int) -> None:
        """Gives the last certificate other dates. Before OpenSSL 3.4, only `openssl ca` can set them."""
        start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + h * 3600)) for h in (-age_h, left_h))
        (self.dir / "index").write_text("")
        (self.dir / "ca.cnf").write_text(f"[test]\ndatabase={self.dir}/index\nserial={self.dir}/serial\n"
                                         "policy=names\n[names]\ncommonName=supplied\n")
        run(["openssl", "ca", "-batch", "-notext", "-config", self.dir / "ca.cnf", "-name", "test", "-md", "sha256",
             "-create_serial", "-cert", self.path, "-keyfile", self.dir / "authority.key", "-outdir", self.dir,
             "-in", self.dir / "request.pem", "-extfile", self.dir / "extensions", "-startdate", start, "-enddate", end,
             "-out", cert])
