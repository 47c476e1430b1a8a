"""A sign-up service between your website, weir and Stripe. See docs/tutorials/take-payments.md.

It keeps no state: weir remembers each top-up's ID, and Stripe each invoice's number.
So any webhook may arrive twice, or again after a crash. It needs only Python 3.9.
"""

import base64
import hmac
import json
import os
import threading
import time
from collections.abc import Iterator
from datetime import date
from decimal import Decimal
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Optional
from urllib.error import HTTPError
from urllib.parse import quote, urlencode
from urllib.request import Request, urlopen

Object = dict[str, Any]


def setting(name: str) -> str:
    if not os.environ.get(name):
        raise SystemExit(f"set the environment variable {name}")
    return os.environ[name]


PORT = int(os.environ.get("SHOP_PORT", "8100"))
SHOP_TOKEN = setting("SHOP_TOKEN")
GATEWAY_URL = setting("GATEWAY_URL")
GATEWAY_TOKEN = setting("GATEWAY_TOKEN")
EVENTS_SECRET = setting("EVENTS_SECRET")
STRIPE_URL = setting("STRIPE_URL")
STRIPE_KEY = setting("STRIPE_KEY")
STRIPE_WEBHOOK_SECRET = setting("STRIPE_WEBHOOK_SECRET")

PACK_UNITS = 1000
PACK_CENTS = 1000
# Stripe takes amounts in a currency's smallest unit. Add the currencies that you bill in.
DECIMALS = {"EUR": 2, "GBP": 2, "USD": 2, "JPY": 0}
MAX_BODY_BYTES = 1 << 20
MAX_SIGNATURE_AGE_SECONDS = 300

invoicing = threading.Lock()


class Refusal(Exception):
    """Ends a request with a status. Both weir and Stripe send a webhook again after a 503."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


def send(request: Request) -> Object:
    try:
        with urlopen(request, timeout=10) as response:
            return json.load(response)
    except HTTPError as error:
        status = error.code if error.code in (400, 404, 409, 422) else 503
        raise Refusal(status, f"{request.full_url}: {error.read().decode()}") from error
    except OSError as error:
        raise Refusal(503, f"{request.full_url}: {error}") from error


def weir(method: str, path: str, body: Optional[Object] = None) -> Object:
    headers = {"Authorization": f"Bearer {GATEWAY_TOKEN}", "Content-Type": "application/json"}
    data = json.dumps(body).encode() if body else None
    return send(Request(f"{GATEWAY_URL}/api/v1/{path}", data, headers, method=method))


def customer_path(name: str) -> str:
    return "customers/" + quote(name, safe="")


def stripe_post(path: str, form: Object, idempotency_key: str = "") -> Object:
    headers = {"Authorization": f"Bearer {STRIPE_KEY}"}
    if idempotency_key:
        headers["Idempotency-Key"] = quote(idempotency_key)
    return send(Request(f"{STRIPE_URL}/v1/{path}", urlencode(form).encode(), headers))


def stripe_list(path: str, query: Object) -> Iterator[Object]:
    headers = {"Authorization": f"Bearer {STRIPE_KEY}"}
    while True:
        page = send(Request(f"{STRIPE_URL}/v1/{path}?limit=100&{urlencode(query)}", headers=headers))
        yield from page["data"]
        if not page["has_more"]:
            return
        query = {**query, "starting_after": page["data"][-1]["id"]}


def sign_up(form: Object) -> Object:
    """Starts a trial. A name that is taken gets 409, and no key."""
    name = form["name"]
    email = form["email"]
    payer = stripe_post("customers", {"name": name, "email": email}, f"sign-up {name} {email}")
    details = {"email": email, "stripe_customer": payer["id"]}
    try:
        weir("POST", "customers", {"name": name, "plan": "prepaid", "details": details})
    except Refusal as refusal:
        if refusal.status != 409 or not is_unfinished(name, email):
            raise
    return {"key": weir("POST", "api-keys", {"customer": name})["key"]}


def is_unfinished(name: str, email: str) -> bool:
    """Reports whether an earlier sign-up with this address failed before its key was created."""
    customer = weir("GET", customer_path(name))
    return customer["key_count"] == 0 and customer.get("details", {}).get("email") == email


def upgrade(form: Object) -> Object:
    return weir("PATCH", customer_path(form["name"]), {"plan": "pro"})


def check_out(form: Object) -> Object:
    """Returns the page on which a customer pays for a pack of credit."""
    customer = weir("GET", customer_path(form["name"]))
    order = {
        "mode": "payment",
        "customer": customer["details"]["stripe_customer"],
        "success_url": form["return_to"],
        "metadata[weir_customer]": customer["name"],
        "metadata[units]": PACK_UNITS,
        "line_items[0][quantity]": 1,
        "line_items[0][price_data][currency]": "eur",
        "line_items[0][price_data][unit_amount]": PACK_CENTS,
        "line_items[0][price_data][product_data][name]": f"{PACK_UNITS} API calls",
    }
    return {"url": stripe_post("checkout/sessions", order)["url"]}


def on_stripe_event(event: Object) -> Object:
    if event["type"] not in ("checkout.session.completed", "checkout.session.async_payment_succeeded"):
        return {}
    session = event["data"]["object"]
    order = session.get("metadata") or {}
    if session["payment_status"] != "paid" or "weir_customer" not in order:
        return {}
    # One payment can cause several events, so the top-up takes the session's ID.
    top_up = {"policy": "credit", "units": int(order["units"]), "id": session["id"]}
    return weir("POST", customer_path(order["weir_customer"]) + "/top-ups", top_up)


def on_weir_event(event: Object) -> Object:
    data = event["data"]
    if event["type"] == "weir.quota.threshold":
        print(f"{data['customer']} has used {data['percent']}% of {data['policy']}", flush=True)
    elif event["type"] == "weir.invoice.closed" and Decimal(data["total"]) != 0:
        with invoicing:
            send_invoice(data)
    return {}


def find_or_create(path: str, owner: Object, number: str, form: Object) -> Object:
    """Returns the Stripe object for an invoice number.

    Stripe may forget an idempotency key after a day, so the key guards only against calls that overlap.
    """
    for found in stripe_list(path, owner):
        if (found.get("metadata") or {}).get("weir_invoice") == number:
            return found
    return stripe_post(path, {**owner, **form, "metadata[weir_invoice]": number}, f"{path} {number}")


def send_invoice(closed: Object) -> None:
    """Takes whichever steps an earlier attempt has left: the draft, its amount, and finalizing it."""
    number = closed["number"]
    payer = (closed["details"] or {}).get("stripe_customer")
    if not payer:
        raise Refusal(422, f"the invoice {number} has no detail stripe_customer: bill it by hand")
    amount = round(Decimal(closed["total"]).scaleb(DECIMALS[closed["currency"]]))
    currency = closed["currency"].lower()
    draft = {
        "currency": currency,
        "collection_method": "send_invoice",
        "days_until_due": max(1, (date.fromisoformat(closed["due"]) - date.today()).days),
        "pending_invoice_items_behavior": "exclude",
        "auto_advance": "false",
    }
    invoice = find_or_create("invoices", {"customer": payer}, number, draft)
    if invoice["status"] == "draft":
        item = {"amount": amount, "currency": currency, "description": f"API usage in {closed['month']} ({number})"}
        find_or_create("invoiceitems", {"customer": payer, "invoice": invoice["id"]}, number, item)
        stripe_post(f"invoices/{invoice['id']}/finalize", {"auto_advance": "true"})
    print(f"the invoice {number} is at Stripe as {invoice['id']}", flush=True)


def matches(expected: str, given: list[str]) -> bool:
    return any(hmac.compare_digest(expected.encode(), one.encode()) for one in given)


def is_recent(timestamp: str) -> bool:
    return timestamp.isdecimal() and abs(time.time() - float(timestamp)) <= MAX_SIGNATURE_AGE_SECONDS


def is_from_website(headers: Message, _body: bytes) -> bool:
    return matches(f"Bearer {SHOP_TOKEN}", headers.get_all("Authorization", []))


def is_from_stripe(headers: Message, body: bytes) -> bool:
    parts = headers.get("Stripe-Signature", "").split(",")
    timestamp = next((part[2:] for part in parts if part.startswith("t=")), "")
    digest = hmac.digest(STRIPE_WEBHOOK_SECRET.encode(), f"{timestamp}.".encode() + body, "sha256")
    return is_recent(timestamp) and matches("v1=" + digest.hex(), parts)


def is_from_weir(headers: Message, body: bytes) -> bool:
    timestamp = headers.get("Webhook-Timestamp", "")
    signed = f"{headers.get('Webhook-Id')}.{timestamp}.".encode() + body
    digest = hmac.digest(base64.b64decode(EVENTS_SECRET), signed, "sha256")
    signatures = headers.get("Webhook-Signature", "").split()
    return is_recent(timestamp) and matches("v1," + base64.b64encode(digest).decode(), signatures)


ROUTES = {
    "/signup": (is_from_website, sign_up),
    "/checkout": (is_from_website, check_out),
    "/upgrade": (is_from_website, upgrade),
    "/stripe": (is_from_stripe, on_stripe_event),
    "/weir": (is_from_weir, on_weir_event),
}


class Handler(BaseHTTPRequestHandler):
    timeout = 30

    def do_POST(self) -> None:
        try:
            self.respond(200, self.dispatch())
        except Refusal as refusal:
            self.respond(refusal.status, {"error": str(refusal)})
        except (KeyError, TypeError, ValueError) as error:
            self.respond(400, {"error": f"a value is missing or invalid: {error}"})

    def dispatch(self) -> Object:
        length = int(self.headers.get("Content-Length", "0"))
        if not 0 <= length <= MAX_BODY_BYTES:
            raise Refusal(413, f"a body may have up to {MAX_BODY_BYTES} bytes")
        body = self.rfile.read(length)
        if self.path not in ROUTES:
            raise Refusal(404, "the paths are " + ", ".join(ROUTES))
        is_authentic, handle = ROUTES[self.path]
        if not is_authentic(self.headers, body):
            raise Refusal(401, "the token or signature is wrong")
        return handle(json.loads(body))

    def respond(self, status: int, answer: Object) -> None:
        if status != 200:
            self.log_error("%s", answer["error"])
        body = json.dumps(answer).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", PORT), Handler)
    print(f"listening on 127.0.0.1:{PORT}", flush=True)
    server.serve_forever()
