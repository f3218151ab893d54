// Package process identifies a running process by process id and start time, so that a reused process id is never
// mistaken for it.
//
// Whoever starts a background process saves its Identity. Another program that wants to stop the process later sends
// the signal through that Identity, and cannot hit an unrelated process.
package process
