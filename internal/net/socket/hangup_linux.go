package socket

import "golang.org/x/sys/unix"

const hangUpEvent = unix.POLLRDHUP
