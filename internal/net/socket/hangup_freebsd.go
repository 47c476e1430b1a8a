package socket

// hangUpEvent is POLLRDHUP, which FreeBSD has since 13.1.
const hangUpEvent = 0x4000
