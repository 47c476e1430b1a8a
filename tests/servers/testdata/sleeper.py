"""A WSGI application that sleeps for the seconds in a request's X-Work header.

The file "fault" in the working directory, if there is one, says what is wrong with the server.
"""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

StartResponse = Callable[[str, list[tuple[str, str]]], object]


def read_fault() -> str:
    try:
        return Path("fault").read_text()
    except FileNotFoundError:
        return ""


def application(environ: dict[str, Any], start_response: StartResponse) -> list[bytes]:
    seconds = float(environ.get("HTTP_X_WORK", 0))
    status = "200 OK"
    fault = read_fault()
    if fault == "failing":
        status = "500 Internal Server Error"
    elif fault == "hung":
        time.sleep(3600)
    elif fault == "slow":
        time.sleep(10 * seconds)
    else:
        time.sleep(seconds)
    start_response(status, [("Content-Length", "0")])
    return []
