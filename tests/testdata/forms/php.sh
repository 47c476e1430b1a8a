#!/bin/sh
# Serves app.php on the port in the first argument.
exec php -q -S "127.0.0.1:$1" "$(dirname "$0")/app.php"
