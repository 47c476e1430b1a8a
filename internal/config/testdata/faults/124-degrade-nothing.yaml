listeners: [{name: web, address: ":8000"}]
backpressure: {degrade: [{at: 0.8}, {disable: [mirror]}, {at: 0, disable: [retries]}, {at: 2, disable: []}]}
