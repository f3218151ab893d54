package program_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker/program"
)

const growing = "AGENTOS_TEST_GROWING_SERVER"

func TestMain(m *testing.M) {
	if os.Getenv(growing) != "" {
		serveGrowing()
		return
	}
	os.Exit(m.Run())
}

// serveGrowing is an MCP server on standard input and output that offers another tool after each call, and says so.
// A call of pid only returns its process id.
func serveGrowing() {
	tools := []string{`{"name":"grow","inputSchema":{"type":"object"}}`}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		var req struct {
			ID     json.RawMessage `json:"id"`
			Method string          `json:"method"`
		}
		if json.Unmarshal(in.Bytes(), &req) != nil || req.ID == nil {
			continue
		}
		result := ""
		switch req.Method {
		case "initialize":
			result = `{"protocolVersion":"2025-11-25","capabilities":{"tools":{"listChanged":true}},"serverInfo":{"name":"growing","version":"1"}}`
		case "tools/list":
			result = `{"tools":[` + strings.Join(tools, ",") + `]}`
		case "tools/call":
			if strings.Contains(in.Text(), `"name":"pid"`) {
				result = fmt.Sprintf(`{"content":[{"type":"text","text":"%d"}]}`, os.Getpid())
				break
			}
			tools = append(tools, fmt.Sprintf(`{"name":"tool%d","inputSchema":{"type":"object"}}`, len(tools)))
			fmt.Println(`{"jsonrpc":"2.0","method":"notifications/tools/list_changed"}`)
			result = `{"content":[{"type":"text","text":"grown"}]}`
		default:
			fmt.Printf(`{"jsonrpc":"2.0","id":%s,"error":{"code":-32601,"message":"no such method"}}`+"\n", req.ID)
			continue
		}
		fmt.Printf(`{"jsonrpc":"2.0","id":%s,"result":%s}`+"\n", req.ID, result)
	}
}

// A server that says that its tools have changed is asked again, without being started again.
func TestServer_Offers_changed(t *testing.T) {
	t.Setenv(growing, "1")
	s, err := program.Start(t.Context(), program.Options{Command: []string{os.Args[0]}, Report: func(err error) { t.Errorf("the server was started again: %v", err) }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for want := 2; want < 4; want++ {
		_, changed := s.Offers()
		if out, err := s.Call(t.Context(), client.FetchedCall{Name: "grow", Input: json.RawMessage(`{}`)}); err != nil || string(out.Output) != `"grown"` {
			t.Fatalf("%s, %v", out.Output, err)
		}
		select {
		case <-changed:
		case <-time.After(30 * time.Second):
			t.Fatal("nobody has looked at the tools again")
		}
		if offers, _ := s.Offers(); len(offers) != want {
			t.Errorf("it offers %+v, want %d tools", offers, want)
		}
	}
}
