"""Requests to the management API of a Ringtail or RabbitMQ node."""

import base64
import json
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

from support.checks import Wrong


class Refused(Wrong):
    """The response had an error status."""

    def __init__(self, request: str, status: int, body: str) -> None:
        super().__init__(f'{request}: {status} {body}')
        self.status = status


def path_of(*segments: str) -> str:
    return '/'.join(urllib.parse.quote(segment, safe='') for segment in segments)


def call_api(url: str, method: str, path: str, body: Any = None, timeout: float = 60) -> Any:
    """The JSON of the response, or None without a body. `url` is http://user:password@host:port.

    Raises Refused for an error status, and OSError if the node does not respond.
    """
    login, _, address = urllib.parse.urlsplit(url).netloc.rpartition('@')
    request = urllib.request.Request(
        f'http://{address}/api/{path}', method=method,
        data=None if body is None else json.dumps(body).encode(),
        headers={'Authorization': 'Basic ' + base64.b64encode(login.encode()).decode(),
                 'Content-Type': 'application/json'})
    try:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(request, timeout=timeout) as response:
            text = response.read()
    except urllib.error.HTTPError as error:
        raise Refused(f'{method} {path}', error.code, error.read().decode()) from None
    return json.loads(text) if text else None
