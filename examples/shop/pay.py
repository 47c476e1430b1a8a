"""Sends shop.py the webhook that Stripe sends after a payment, because stripe-mock sends none."""

import argparse
import hmac
import json
import time
from urllib.request import Request

import shop


def pay(customer: str, session_id: str) -> shop.Object:
    order = {"weir_customer": customer, "units": str(shop.PACK_UNITS)}
    session = {"id": session_id, "payment_status": "paid", "metadata": order}
    body = json.dumps({"type": "checkout.session.completed", "data": {"object": session}})
    now = int(time.time())
    digest = hmac.digest(shop.STRIPE_WEBHOOK_SECRET.encode(), f"{now}.{body}".encode(), "sha256")
    headers = {"Stripe-Signature": f"t={now},v1={digest.hex()}"}
    return shop.send(Request(f"http://127.0.0.1:{shop.PORT}/stripe", body.encode(), headers))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("customer")
    parser.add_argument("session_id")
    arguments = parser.parse_args()
    print(json.dumps(pay(arguments.customer, arguments.session_id)))
