package main

import (
	"context"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// untilServing collects the output of "tools serve", and interrupts the command once it serves.
type untilServing struct {
	strings.Builder
	interrupt func()
}

func (w *untilServing) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "agentos: serving ") {
		w.interrupt()
	}
	return w.Builder.Write(p)
}

// A worker's key can't read tools, but its --bind and --send-caller are checked like an administrator's.
func (d trial) boundWorkers(t *testing.T) {
	const tool = "kind: worker\ndescription: d\n" +
		"input_schema: {type: object, properties: {customer: {type: string}, clerk: {type: string}}}\n"
	const bind = "\nbind: {customer: user_id, clerk: principal_id}"
	d.put(t, "tools", "tool.open", tool+"config: {queue: open}")
	d.put(t, "tools", "tool.records", tool+"config: {queue: bound}"+bind)
	d.put(t, "tools", "tool.mixed", tool+"config: {queue: mixed}"+bind)
	d.put(t, "tools", "tool.other", tool+"config: {queue: mixed}")
	d.run(t, 0, "keys create --principal svc_worker --role tenant_worker --out @/worker.key")
	env := func(name string) (string, bool) { return d.dir + "/state", name == "AGENTOS_STATE_DIR" }
	for _, c := range []struct {
		flags string
		code  int
		want  string // in the output; "" for no warning
	}{
		{"--queue open --bind customer=user_id", cli.ExitConflict, "tool.open lacks --bind customer=user_id"},
		{"--queue open --bind customer=user_id --tool tool.x", cli.ExitConflict, "tool.open lacks"},
		{"--queue open --send-caller", cli.ExitConflict, "tool.open lacks --send-caller"},
		{"--queue bound --bind customer=partner", cli.ExitConflict, "tool.records lacks"},
		{"--queue mixed --bind customer=user_id --tool tool.other", cli.ExitConflict, "tool.other lacks"},
		{"--queue mixed --bind customer=user_id", cli.ExitOK, "warning: tool.other lacks"},
		{"--queue none --bind customer=user_id", cli.ExitOK, "can't be checked"},
		{"--queue bound --bind customer=user_id", cli.ExitOK, ""},
		{"--queue open", cli.ExitOK, ""},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		out := &untilServing{interrupt: interrupt}
		both := &serialWriter{w: out}
		args := append(strings.Fields("tools serve --command cat "+c.flags), "--key-file", d.dir+"/worker.key")
		if got := newApp(strings.NewReader(""), both, both, env).Run(ctx, args); got != c.code {
			t.Errorf("%s: got exit code %d, want %d:\n%s", c.flags, got, c.code, out)
		}
		interrupt()
		if got := out.String(); !strings.Contains(got, c.want) || c.want == "" && strings.Contains(got, "warning") {
			t.Errorf("%s: got %q, want %q and no other warning", c.flags, got, c.want)
		}
	}
}

// A worker whose queue has no tool yet starts, with a warning.
func TestToolsServe_bindWithoutTool(t *testing.T) {
	node := map[string]string{
		"GET /v1/tools/tool.stock": `{"error":{"code":"forbidden","message":"No."}}`,
		"POST /v1/tools:fetch":     `{"calls":[],"canceled":[]}`,
	}
	server := fixedNode(node)
	defer server.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	a, out := testApp(), &untilServing{interrupt: interrupt}
	a.Err = &serialWriter{w: out}
	args := strings.Fields("tools serve --queue stock --command cat --bind customer=user_id --api-url " + server.URL)
	if got := a.Run(ctx, append(args, "--key-file", someKey(t))); got != cli.ExitOK {
		t.Errorf("got exit code %d, want 0:\n%s", got, out)
	}
	if got, want := out.String(), "can't be checked"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
