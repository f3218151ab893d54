// Command custom is a node with a model backend and a kind of tool of its own. It takes its
// settings from the environment, like "agentos node run".
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/docs/examples/lines"
	"github.com/nexixai/agentos/docs/examples/shelf"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/node"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // the node outlives the reader of its log
	books, err := shelf.New(os.Getenv("SHELF_DIR"))
	if err != nil {
		return err
	}
	defer books.Close()

	config, err := node.Load(node.Sources{})
	if err != nil {
		return err
	}
	config.Options.Providers = []model.Provider{&lines.Provider{URL: os.Getenv("LINES_URL")}}
	config.Options.ToolKinds = map[string]tool.Kind{"shelf": books}
	n, err := node.New(config.Options)
	if err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	select {
	case err = <-n.Failed():
	case <-ctx.Done():
	}
	return errors.Join(err, n.Stop(context.WithoutCancel(ctx)))
}
