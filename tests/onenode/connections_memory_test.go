package onenode_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// A crowd is one request that a tenant sends on many connections at once.
type crowd struct {
	count              int
	method, path, body string
	// status is what at least one request must get. The others may also get 429.
	status int
}

// send sends one request of the crowd. It reads no more of the response than its headers.
func (c crowd) send(from *harness.Client) (conn net.Conn, status int, err error) {
	if conn, err = net.DialTimeout("tcp", from.Addr(), time.Minute); err != nil {
		return nil, 0, err
	}
	_ = conn.SetDeadline(time.Now().Add(10 * time.Minute))
	_ = conn.(*net.TCPConn).SetReadBuffer(4 << 10)

	const head = "%s %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nA2A-Version: 1.0\r\nPrefer: wait=300\r\n" +
		"Content-Length: %d\r\n\r\n"
	fmt.Fprintf(conn, head, c.method, c.path, from.Key, len(c.body))
	_, _ = io.Copy(conn, io.LimitReader(strings.NewReader(c.body), int64(len(c.body)))) // in pieces; the node may refuse early

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return conn, 0, err
	}
	return conn, response.StatusCode, nil
}

// fit checks that a node stays within a machine's memory while it serves the crowd.
func (c crowd) fit(t *testing.T, n measuredNode, from *harness.Client, machineMiB int64) {
	if err := harness.ResetPeak(n.pid); err != nil {
		t.Fatal(err)
	}

	var mu sync.Mutex
	var wg sync.WaitGroup
	got := map[int]int{}
	for range c.count {
		wg.Go(func() {
			conn, status, err := c.send(from)
			if conn != nil {
				t.Cleanup(func() { _ = conn.Close() })
			}

			mu.Lock()
			defer mu.Unlock()
			got[status]++
			if got[status] == 1 && !slices.Contains([]int{c.status, 429}, status) {
				t.Errorf("got %d, %v; want %d or 429", status, err, c.status)
			}
		})
	}
	wg.Wait()

	peak, err := harness.PeakRSS(n.pid)
	t.Logf("statuses %v; the node's peak is %d MiB", got, peak>>20)
	if err != nil || peak>>20 > machineMiB || got[c.status] == 0 {
		t.Errorf("got %v and %d MiB (%v), want some %d within %d MiB", got, peak>>20, err, c.status, machineMiB)
	}
}

func distinctAddresses(bytes int, domain string) string {
	var text strings.Builder
	for i := 0; text.Len() < bytes; i++ {
		fmt.Fprintf(&text, "u%d@%s.co ", i, domain)
	}
	return text.String()
}

func addressChat(messages, bytesOfEach int) string {
	var all []string
	for i := range messages {
		all = append(all, fmt.Sprintf(`{"role":"user","content":%q}`, distinctAddresses(bytesOfEach, fmt.Sprint("d", i))))
	}
	return string(rawChatBody("tier:fast", "["+strings.Join(all, ",")+"]"))
}

// TestConnectionsMemory: no tenant or customer may exhaust a node's memory with large responses that it
// doesn't read, or with texts that are full of values to redact.
func TestConnectionsMemory(t *testing.T) {
	form.RequireLong(t)
	const chat = "/v1/chat/completions"
	long := strings.Repeat("word "+strings.Repeat("x", 1018)+" ", 250)
	vendorState := `[{"role":"assistant","content":"a","tool_calls":[{"id":"c","type":"function","function":{"name":"f",` +
		`"arguments":"{}"},"extra_content":` + repeated(`"a@b.co"`, 1_400_000) + `}]},{"role":"tool","tool_call_id":"c","content":"a"}]`

	for _, machine := range []struct {
		mib, limitMiB int64
		connections   int
	}{{2048, 1843, 1000}, {512, 460, 128}} {
		t.Run(fmt.Sprint(machine.mib, "MiB"), func(t *testing.T) {
			c := harness.NewCluster(t, suite.Binary(t), new(harness.Starter), 1,
				"--session-ttl=1m", fmt.Sprintf("--memory-limit=%dMiB", machine.limitMiB))
			n := measuredNode{c.Nodes[0].Pid(), c.Admin(t, 0)}
			tenant := harness.NewDefaultTenant(t, n.admin)
			n.admin.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tenant.ID, `{"tenant_update":{"default_policy_id":"pol_reversible"}}`)
			customer := harness.NewSeller(t, n.admin, nil).Customer(t, "tnt_customer")

			for i := range 33 {
				tenant.Want(t, 201, "PUT", fmt.Sprint("/v1/memory/large/k", i), harness.JSON(`{"value":%q}`, long))
			}
			var run string
			for range 22 {
				created := customer.Want(t, 201, "POST", "/v1/agents/"+customer.Agent+"/runs",
					harness.Question("/say "+long[:200_000]), "Prefer", "wait=60")
				run = "/v1/runs/" + created.Str("run.run_id")
			}
			own, _ := tenant.Complete(t, "/say "+long, nil)
			file := tenant.Want(t, 201, "POST", "/v1/files?name=a.txt", strings.Repeat(long, 60),
				"Content-Type", "-", "Content-Type", "text/plain")

			all := machine.connections
			listTasks := `{"jsonrpc":"2.0","id":1,"method":"ListTasks","params":{"includeArtifacts":true}}`
			for _, load := range []struct {
				name string
				from *harness.Tenant
				crowd
			}{
				{"values", tenant, crowd{all, "GET", "/v1/memory/large", "", 200}},
				{"searches", tenant, crowd{all, "POST", "/v1/memory/large:search", `{"query":"word"}`, 200}},
				{"runs", customer, crowd{all, "GET", "/v1/runs", "", 200}},
				{"a run", customer, crowd{all, "GET", run, "", 200}},
				{"events", customer, crowd{all, "GET", run + "/events", "", 200}},
				{"tasks", customer, crowd{all, "POST", "/a2a/" + customer.Agent, listTasks, 200}},
				{"a context", tenant, crowd{all, "GET", "/v1/runs/" + own.Str("run.run_id") + "/context", "", 200}},
				{"a file", tenant, crowd{all, "GET", "/v1/files/" + file.Str("file.file_id") + "/content", "", 200}},
				{"the longest prompts", tenant, crowd{2, "POST", chat, addressChat(30, 1_000_000), 400}},
				{"long prompts", tenant, crowd{all, "POST", chat, addressChat(2, 1_000_000), 400}},
				{"short prompts", tenant, crowd{all, "POST", chat, addressChat(1, 60_000), 200}},
				{"a vendor's state", tenant, crowd{1, "POST", chat, string(rawChatBody("tier:fast", vendorState)), 200}},
				{"inputs of runs", tenant, crowd{
					all, "POST", "/v1/agents/" + tenant.Agent + "/runs", string(harness.Question(distinctAddresses(250_000, "d"))), 201,
				}},
			} {
				t.Run(load.name, func(t *testing.T) { load.fit(t, n, load.from.Client, machine.mib) })
			}
		})
	}
}
