"""Prints, as JSON, the pairs of names that Django's login form or its password reset treat as the same."""
import json
import sys
import unicodedata

import django
from django.conf import settings

settings.configure(SECRET_KEY="test", INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"])
django.setup()
from django.contrib.auth.forms import UsernameField, _unicode_ci_compare

field = UsernameField()
pairs = []
for code in range(1, sys.maxunicode + 1):
    if unicodedata.category(chr(code)) in ("Cn", "Co", "Cs"):
        continue
    for name in ("a" + chr(code), chr(code) + "a"):
        cleaned = field.to_python(name)
        variants = {cleaned} | {other for other in (cleaned.casefold(), name.upper(), name.lower()) if _unicode_ci_compare(cleaned, other)}
        pairs += [(name, other) for other in variants if other != name]
json.dump(pairs, sys.stdout)
