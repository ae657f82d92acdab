"""A web service for the HTTP back end."""

import contextlib
import http.server
import ssl
import threading
import urllib.parse

KINDS = ('user', 'vhost', 'resource', 'topic')


class WebBackend(http.server.ThreadingHTTPServer):
    """`decide(kind, fields)` gives the body of an answer, or a status and a body."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, decide, authority=None, certificate='server'):
        super().__init__(('127.0.0.1', 0), Handler)
        self.decide = decide
        self.requests = []
        self.answering = threading.Event()
        self.answering.set()
        self.scheme = 'https' if authority else 'http'
        if authority:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(authority.path(certificate + '.pem'),
                                    authority.path(certificate + '.key'))
            self.socket = context.wrap_socket(self.socket, server_side=True)

    def settings(self):
        return ''.join(
            f'auth_http.{kind}_path = {self.scheme}://127.0.0.1:{self.server_port}/{kind}\n'
            for kind in KINDS)

    def handle_error(self, request, client_address):
        """Clients that give up are part of the tests."""

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.answering.set()
        self.shutdown()
        self.socket.close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def do_GET(self):
        path, _, form = self.path.partition('?')
        form += self.rfile.read(int(self.headers.get('Content-Length', 0))).decode()
        fields = dict(urllib.parse.parse_qsl(form, keep_blank_values=True))
        self.server.requests.append((self.command, path[1:], fields))
        self.server.answering.wait()
        answer = self.server.decide(path[1:], fields)
        status, body = answer if isinstance(answer, tuple) else (200, answer)
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.send_header('Content-Length', str(len(body.encode())))
            self.end_headers()
            self.wfile.write(body.encode())

    do_POST = do_GET

    def log_message(self, *_):
        pass


def allow(kind, _):
    return 'allow management' if kind == 'user' else 'allow'
