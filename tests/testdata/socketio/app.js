// Keeps its sessions in memory, and answers each message with its port.
const { createServer } = require('node:http');
const { Server } = require('socket.io');

const port = process.argv[2];
const server = createServer();
new Server(server).on('connection', socket => socket.on('where', answer => answer(port)));
server.listen(Number(port), '127.0.0.1');
