package node_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/ports"
)

// Start a cluster of one node inside a program, and run the sample agent through its API.
func Example() {
	check := func(err error) {
		if err != nil {
			log.Panic(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "agentos")
	check(err)
	defer os.RemoveAll(dir)
	port, err := ports.Free(1) // a real program has a fixed port
	check(err)
	address, anyPort := fmt.Sprint("127.0.0.1:", port), "127.0.0.1:0"

	n, err := node.New(node.Options{
		Mode: node.Demo, Init: true, DataDir: dir, Logger: zap.NewNop(), APIListen: address,
		AdminListen: anyPort, ClusterListen: anyPort, GossipListen: anyPort, FederationListen: anyPort,
	})
	check(err)
	check(n.Start(ctx))
	defer func() { check(n.Stop(ctx)) }()

	// The first start writes the administrator's key into the data directory.
	key, err := os.ReadFile(filepath.Join(dir, node.PlatformKeyName))
	check(err)
	c, err := client.New(client.Options{BaseURL: "http://" + address, Key: strings.TrimSpace(string(key))})
	check(err)
	defer c.Close()

	run, err := c.CreateRun(ctx, node.SampleAgentID, client.RunCreate{Input: client.Text{Text: "hello"}})
	check(err)
	for _, err := range c.Follow(ctx, run.ID, 0) { // until the run ends
		check(err)
	}
	run, err = c.GetRun(ctx, run.ID)
	check(err)
	fmt.Println(run.Status, run.Output.Text)
	// Output: completed echo: hello
}
