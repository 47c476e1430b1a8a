pools: [{name: api, demo: {}}]
