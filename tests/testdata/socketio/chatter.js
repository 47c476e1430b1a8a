// Connects one client of a loud tenant to each URL in the arguments, and one of a quiet tenant to the first. Each awaits the
// acknowledgement of a message before it sends the next. Prints how many each loud client got in five seconds after the burst.
// A lost message or connection fails the script.
const { setTimeout: sleep } = require('node:timers/promises');
const { io } = require('socket.io-client');

const urls = process.argv.slice(2);

async function connect(url, tenant) {
  const socket = io(url, { forceNew: true, reconnection: false, transports: ['websocket'], query: { tenant } });
  await socket.timeout(10e3).emitWithAck('where');
  return socket;
}

async function talk(socket, from, gap) {
  let acknowledged = 0;
  while (performance.now() < from + 5e3) {
    await socket.timeout(10e3).emitWithAck('where');
    if (performance.now() > from) acknowledged++;
    if (gap) await sleep(gap);
  }
  socket.close();
  return acknowledged;
}

async function main() {
  const loud = await Promise.all(urls.map(url => connect(url, 'loud')));
  const quiet = await connect(urls[0], 'quiet');
  const from = performance.now() + 1e3;
  const [counts] = await Promise.all([Promise.all(loud.map(socket => talk(socket, from, 0))), talk(quiet, from, 100)]);
  console.log(counts.join(' '));
}

main();
