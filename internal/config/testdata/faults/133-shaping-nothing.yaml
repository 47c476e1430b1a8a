listeners: [{name: web, address: ":8000"}]
shaping: [{name: a}]
