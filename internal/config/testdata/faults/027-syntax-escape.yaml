listeners: [{name: web, address: ":8000"}]
node:
  name: "a\d"
