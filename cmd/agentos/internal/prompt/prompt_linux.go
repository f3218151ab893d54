package prompt

import "golang.org/x/sys/unix"

// The requests that read and change the attributes of a terminal.
const (
	getTermios   = unix.TCGETS
	setTermios   = unix.TCSETS
	flushTermios = unix.TCSETSF // also discards pending input
)
