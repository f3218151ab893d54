// Command agentos runs AgentOS nodes and sends requests to them. main only parses arguments and exits. The daemon is
// package node, a deployment of several nodes is package fleet, and all requests to a running node go through
// package api/client.
//
// Standard output carries data; messages go to standard error. The exit codes are listed in docs/cli.md.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	a := &app{in: os.Stdin, out: os.Stdout, err: os.Stderr, env: os.LookupEnv}
	os.Exit(a.run(ctx, os.Args[1:]))
}
