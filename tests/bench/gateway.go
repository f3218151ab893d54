package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// saltMark stands in every message of a chat call. The load process replaces it for each call, so that
// no message is ever repeated.
const saltMark = "@salt@"

// gateway measures chat calls of three sizes, compared with a bare reverse proxy to the same server.
func (b *bench) gateway() {
	proxy, proxyPID := b.serve("proxy", b.modelServer())
	peersFor, stop := b.gatewayPeers()
	defer stop()

	for _, size := range []int{1, 93, 600} {
		calls := func(s *subject) order { return b.chatOrder(s.tenant.Addr(), s.tenant.Key, "fake/"+chatModel, size) }
		var bare []float64
		var rates, cpu series
		peers := peersFor(size)
		for range b.rounds {
			_, each := b.costing(b.chatOrder(proxy, "", chatModel, size), proxyPID)
			bare = append(bare, each)
			for i, s := range b.subjects(1) {
				r, each := b.costing(calls(s), s.pids()...)
				rates[i], cpu[i] = append(rates[i], rate(r)), append(cpu[i], each)
			}
			b.measurePeers(peers)
		}

		name := fmt.Sprintf("chat call of %d KB, c=16", size)
		b.addSeries(name+": calls", "1/s", rates)
		b.addPeers(name+": calls", rates[0], peers)
		b.table.add(name+": CPU of a bare proxy", "ms", bare, nil, "")
		if cpu[1] != nil {
			b.table.add(name+": CPU ("+b.base+")", "ms", cpu[1], bare, "bare proxy")
		}
		b.table.add(name+": CPU", "ms", cpu[0], bare, "bare proxy")
		b.compareSubjects(name+": CPU", fmt.Sprintf(".chat%d", size), 1, calls)
	}
}

// gatewayOnThree measures small chat calls at a follower, which asks the leader before each one,
// compared with the same calls at the leader.
func (b *bench) gatewayOnThree() {
	s := b.subjects(3)[0]

	var latency, cpu series
	for range b.rounds {
		for i, n := range []*harness.Node{s.Leader(b.stage), s.Follower(b.stage)} {
			calls := b.chatOrder(strings.TrimPrefix(n.URL(), "http://"), s.tenant.Key, "fake/"+chatModel, 1)
			_, each := b.costing(calls, s.pids()...)
			cpu[i] = append(cpu[i], each)

			calls.Connections = 1
			latency[i] = append(latency[i], ms(median(b.load(calls).Took)))
		}
	}

	const name = "three nodes: chat call of 1 KB at "
	b.table.add(name+"the leader, c=1, p50", "ms", latency[0], nil, "")
	b.table.add(name+"a follower, c=1, p50", "ms", latency[1], latency[0], "the leader")
	b.table.add(name+"the leader, c=16: CPU", "ms", cpu[0], nil, "")
	b.table.add(name+"a follower, c=16: CPU", "ms", cpu[1], cpu[0], "the leader")
}

// budgets measures small chat calls under a budget per user, compared with the same calls without one.
func (b *bench) budgets() {
	s := b.subjects(1)[0]
	var rates, cpu series
	measure := func(i int) {
		r, each := b.costing(b.chatOrder(s.tenant.Addr(), s.tenant.Key, "fake/"+chatModel, 1), s.pids()...)
		rates[i], cpu[i] = append(rates[i], rate(r)), append(cpu[i], each)
	}
	for range b.rounds {
		measure(0)
		s.tenant.PutBudget(b.stage, "users", "user", "", 1_000_000)
		measure(1)
		s.tenant.Want(b.stage, 204, "DELETE", "/v1/budgets/users", nil)
	}
	const name = "chat call of 1 KB, c=16, "
	b.table.add(name+"no user budget: calls", "1/s", rates[0], nil, "")
	b.table.add(name+"user budget: calls", "1/s", rates[1], rates[0], "without")
	b.table.add(name+"no user budget: CPU", "ms", cpu[0], nil, "")
	b.table.add(name+"user budget: CPU", "ms", cpu[1], cpu[0], "without")

	if b.profile != "" {
		s.tenant.PutBudget(b.stage, "users", "user", "", 1_000_000)
		b.writeProfile(".budgets", s.Nodes[0].AdminURL(), b.chatOrder(s.tenant.Addr(), s.tenant.Key, "fake/"+chatModel, 1))
		s.tenant.Want(b.stage, 204, "DELETE", "/v1/budgets/users", nil)
	}
}

func (b *bench) chatOrder(addr, key, model string, kilobytes int) order {
	return order{
		Do: "chat", Addr: addr, Path: "/v1/chat/completions", Key: key, Body: chatBody(model, kilobytes*1000),
		Connections: 16, Seconds: b.seconds,
	}
}

// chat sends one chat call with a fresh salt.
func (l *loader) chat(c *conn) (time.Duration, error) {
	begun := time.Now()
	status, body, err := c.do("POST", l.Path, l.Key, l.saltedBody())
	if err == nil && (status != 200 || !bytes.Contains(body, []byte("Done."))) {
		err = fmt.Errorf("chat: status %d: %.500s", status, body)
	}
	return time.Since(begun), err
}

// chatBody returns a request of about size bytes. From 20 KB it is that of a coding agent: 24 tools, and
// a history of calls that have read source files.
func chatBody(model string, size int) string {
	quote := func(s string) []byte {
		raw, _ := json.Marshal(s)
		return raw
	}
	var b strings.Builder
	fmt.Fprintf(&b, `{"model":%q,`, model)
	if size < 20_000 {
		fmt.Fprintf(&b, `"messages":[{"role":"user","content":%s}]}`, quote(saltMark+" "+ledgerText(1, size-80)))
		return b.String()
	}
	var tools []string
	for i := range 24 {
		tools = append(tools, fmt.Sprintf(`{"type":"function","function":{"name":"tool_%d","description":%q,`+
			`"parameters":{"type":"object","properties":{"path":{"type":"string","description":"The file to work on."},`+
			`"limit":{"type":"integer","minimum":1}},"required":["path"]}}}`,
			i, strings.Repeat("Reads a part of a file and returns it with its line numbers. ", 5)))
	}
	fmt.Fprintf(&b, `"tools":[%s],"messages":[{"role":"system","content":"You are a coding agent. %s"},`+
		`{"role":"user","content":"Find the cause of the failing test. %[2]s"}`, strings.Join(tools, ","), saltMark)
	for i := 0; b.Len() < size; i++ {
		fmt.Fprintf(&b, `,{"role":"assistant","content":null,"tool_calls":[{"id":"call_%d","type":"function",`+
			`"function":{"name":"tool_0","arguments":%s}}]},{"role":"tool","tool_call_id":"call_%[1]d","content":%[3]s}`,
			i, quote(fmt.Sprintf(`{"path":"%s/file%d.go"}`, saltMark, i)), quote(sourceText(i, min(4000, size-b.Len()))))
	}
	return b.String() + "]}"
}

// sourceText returns about size bytes that look like source code.
func sourceText(seed, size int) string {
	var b strings.Builder
	b.WriteString("// Package " + saltMark + " handles orders.\n")
	for i := seed * 50; b.Len() < size; i++ {
		fmt.Fprintf(&b, "// load%d reads an order, and fails if it has more items than the limit allows.\n"+
			"func (s *Store) load%[1]d(ctx context.Context, key string) (*Order, error) {\n"+
			"\torder, err := s.table.Get(ctx, \"orders/\"+key)\n\tif err != nil || len(order.Items) > %d {\n"+
			"\t\treturn nil, fmt.Errorf(\"load %%q: %%w\", key, err)\n\t}\n\treturn &Order{ID: key, Items: order.Items[:%d]}, nil\n}\n\n",
			i, i%900+16, i%16)
	}
	return b.String()
}
