listeners: [{name: web, address: ":8000", deny: ["file:lists/bad.txt"]}]
include: [teams/*.yaml]
pools: [{name: app, endpoints: [{address: "10.0.0.1:80"}]}]
