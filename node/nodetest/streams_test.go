package nodetest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// A member that lags has much of an answer before it has the event that announces it.
func TestStreams_LaggingMember(t *testing.T) {
	t.Parallel()
	cluster := nodetest.New(t, 3, func(o *node.Options) { o.Timing = "standard" })
	want := vendors.LongText(t.Name(), 3000)
	model := vendors.Start(t, "vllm")
	model.Play(func([]vendors.Message, []string) vendors.Reply { return vendors.Reply{Text: want} })

	backend := decoded[client.BackendPut](t, `{"kind":"vllm"}`)
	backend.URL = model.URL
	backend.Key = &model.Key
	result(cluster.Node(0).Client().PutBackend(t.Context(), "fake", backend, []string{tenant}))(t)
	traderAt(t, cluster, "acme", tenant).put(t, "agt_writer", `"model_ref":"fake/`+model.Model+`"`)

	follower := cluster.Node(1)
	if follower == cluster.WaitLeader() {
		follower = cluster.Node(2)
	}
	cluster.WaitEqual()
	follower.Lag(200 * time.Millisecond)
	defer cluster.Heal()

	request := decoded[client.ChatRequest](t, `{"model":"agent/agt_writer","messages":[{"role":"user","content":"Write."}]}`)
	var got strings.Builder
	for chunk, err := range follower.Client().With(client.Call{TenantID: tenant}).ChatStream(t.Context(), request) {
		for _, choice := range result(chunk, err)(t).Choices {
			got.WriteString(choice.Delta.Content)
		}
	}
	if got.String() != want {
		t.Errorf("got %d bytes that begin with %.40q, want the %d of the answer", got.Len(), got.String(), len(want))
	}
}
