# SPDX-License-Identifier: Apache-2.0
"""An HTTPS release site on loopback that can misbehave: release_site.py DIRECTORY CERTIFICATE KEY PORT

It serves the files in DIRECTORY. A file NAME.how changes how NAME is served: `cut` truncates it, `endless` never
ends it, `silent` sends no body, and a URL redirects to it. Each requested name is appended to the file `asked`.
"""
import http.server
import pathlib
import ssl
import sys
import time


class Handler(http.server.BaseHTTPRequestHandler):
    root = pathlib.Path()

    def log_message(self, format: str, *args: object) -> None:
        pass

    def do_GET(self) -> None:
        name = self.path.rsplit("/", 1)[-1]
        with (self.root / "asked").open("a") as asked:
            asked.write(f"{name}\n")
        how_file, file = self.root / f"{name}.how", self.root / name
        how = how_file.read_text() if how_file.exists() else ""
        if "://" in how:
            self.send_response(302)
            self.send_header("Location", how)
            self.end_headers()
            return
        if not file.exists():
            self.send_error(404)
            return
        body = file.read_bytes()
        self.send_response(200)
        if how != "endless":
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if how == "silent":
            time.sleep(60)
        self.wfile.write(body[:len(body) // 2] if how == "cut" else body)
        while how == "endless":
            self.wfile.write(bytes(65536))


def main() -> None:
    directory, certificate, key, port = sys.argv[1:]
    Handler.root = pathlib.Path(directory)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Handler)
    server.handle_error = lambda *_: None  # type: ignore[method-assign] # a client may disconnect early
    server.socket = context.wrap_socket(server.socket, server_side=True)
    print("open", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
