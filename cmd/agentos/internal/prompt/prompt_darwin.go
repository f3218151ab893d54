package prompt

import "golang.org/x/sys/unix"

// The requests that read and change the attributes of a terminal.
const (
	getTermios   = unix.TIOCGETA
	setTermios   = unix.TIOCSETA
	flushTermios = unix.TIOCSETAF // also discards pending input
)
