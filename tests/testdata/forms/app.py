"""Answers with every value that Django finds for email at /flat, or else for user[email], as a JSON array."""
import sys
from wsgiref.simple_server import WSGIRequestHandler, make_server

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import re_path


def fields(request):
    name = "email" if request.path == "/flat" else "user[email]"
    try:
        found = request.POST.getlist(name) + request.GET.getlist(name)
    except Exception:
        found = []
    return JsonResponse(found, safe=False)


class QuietHandler(WSGIRequestHandler):
    def log_message(self, *args):
        pass


settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test")
urlpatterns = [re_path("", fields)]
make_server("127.0.0.1", int(sys.argv[1]), get_wsgi_application(), handler_class=QuietHandler).serve_forever()
