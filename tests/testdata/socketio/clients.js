// Connects twelve clients to the URL in the argument, and prints the ports of the servers that answered. Half of the clients keep
// polling, and the others upgrade to a WebSocket. A client that loses its session fails the script.
const { io } = require('socket.io-client');

async function talk(index) {
  const polls = index % 2 === 0;
  const socket = io(process.argv[2], {
    forceNew: true,
    reconnection: false,
    withCredentials: true,
    upgrade: !polls,
    extraHeaders: { 'x-user': `user-${index}` },
  });
  socket.on('connect_error', error => {
    throw error;
  });
  let port;
  for (let i = 0; i < 20 || (!polls && socket.io.engine.transport.name !== 'websocket' && i < 2000); i++) {
    port = await socket.timeout(10e3).emitWithAck('where');
  }
  if (!polls && socket.io.engine.transport.name !== 'websocket') throw new Error('the upgrade failed');
  socket.close();
  return port;
}

Promise.all(Array.from({ length: 12 }, (_, index) => talk(index))).then(ports => console.log(ports.join(' ')));
