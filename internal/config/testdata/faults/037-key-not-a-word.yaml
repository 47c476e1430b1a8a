listeners: [{name: web, address: ":8000"}]
? [a, b]
: c
