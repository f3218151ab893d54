package nodetest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
)

// A member that is cut off keeps its calls in progress, but must send no further request for them. The
// run's next holder has already told the model that the outcome is unknown. Here the further request
// follows a redirect; a handshake, a wait for a connection or a fallback model would cause one too.
//
// Requirements: N6.
func TestTakeover_NoFurtherRequest(t *testing.T) {
	t.Parallel()

	arrived := make(chan struct{}, 1)
	released := make(chan struct{})
	paid := make(chan struct{}, 1)
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/pay" {
			paid <- struct{}{}
			return
		}

		arrived <- struct{}{}
		<-released
		http.Redirect(w, r, "/pay", http.StatusTemporaryRedirect)
	}))
	defer shop.Close()
	release := sync.OnceFunc(func() { close(released) })
	defer release()

	c := nodetest.New(t, 3, shortSessions, loopbackTools)
	api := c.Node(0).Client()
	config := fmt.Appendf(nil, `{"url":"%s/order","timeout_ms":120000}`, shop.URL)
	eventually(t, time.Minute, func(ctx context.Context) error {
		if _, err := api.PutTool(ctx, "tool.pay", client.Tool{Kind: "http", Config: config}); err != nil {
			return err
		}
		_, err := api.PutAgent(ctx, "agt_clerk", client.Agent{ToolIDs: []string{"tool.pay"}})
		return err
	})

	run := result(api.CreateRun(t.Context(), "agt_clerk", input("/call tool.pay {}")))(t)
	select {
	case <-arrived:
	case <-time.After(time.Minute):
		t.Fatal("the call doesn't arrive")
	}

	executor := awaitRun(t, api, run.ID, func(r *client.Run) bool { return r.Status == "running" }).Placement.StackID
	holder := slices.IndexFunc(c.Nodes(), func(n *nodetest.Node) bool { return n.Name == executor })
	c.Node(holder).Isolate()
	awaitRun(t, c.WaitLeader().Client(), run.ID, ended)

	release()
	select {
	case <-paid:
		t.Fatal("the member has paid after its run was taken over")
	case <-time.After(time.Second):
	}

	c.Heal()
	c.WaitReady()
	if len(paid) > 0 {
		t.Error("the member has paid after its return")
	}
}
