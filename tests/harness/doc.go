// Package harness runs the built binary and examines it from outside: by command line, HTTP, server-sent events, files
// and signals.
//
// It imports no package of the product, not even api/client, because a client and a server that share code can
// contain the same error and still agree. It waits only for observable conditions (an exit, a byte, a ready response),
// with a time limit. Every process it starts ends with the test, whatever happens to the test.
package harness
