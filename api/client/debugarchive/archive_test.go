package debugarchive_test

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/debugarchive"
)

// write returns one file of the archive of a node that has this log, and answers only for its backends.
func write(t *testing.T, file, backends, log string) string {
	t.Helper()
	var out bytes.Buffer
	_, err := debugarchive.Write(t.Context(), &out, debugarchive.Options{
		Logs: map[string]io.Reader{"a": strings.NewReader(log)},
		Get: func(_ context.Context, r client.Request) (*client.Answer, error) {
			if r.Path != "/v1/admin/backends" {
				return nil, errors.New("GET https://user:SECRET@node")
			}
			return &client.Answer{Body: []byte(backends)}, nil
		},
	})
	archive, notZIP := zip.NewReader(bytes.NewReader(out.Bytes()), int64(out.Len()))
	if err = errors.Join(err, notZIP); err != nil {
		t.Fatal(err)
	}
	content, err := fs.ReadFile(archive, file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestWrite(t *testing.T) {
	const backends = `{"backends":[{"name":"one","base_url":"SECRET","headers":{"name":"SECRET"},"new":["SECRET"],` +
		`"SECRET":1,"address":"https://host/SECRET"}]}`
	for _, c := range []struct{ file, log, want string }{
		{"backends.json", "", `"name": "one"`},
		{"errors.txt", "", "cluster.json: unreadable\n"},
		{"errors.txt", "12:00 WARN SECRET\n", "logs/a: unreadable\n"},
		{"logs/a", `host agentos[1]: {"level":"warn","logger":"model","msg":"failed","error":"SECRET"}` + "\r\n", `"msg":"failed"`},
		{"logs/a", `{"level":"warn","logger":"gossip","error":"no route"}`, `"error":"no route"`},
		{"logs/a", `{"level":"info","logger":"library","msg":"Unsolicited SECRET"}`, `"msg":"omitted"`},
		{"logs/a", "panic: SECRET\nmain.f(SECRET)\n\tnode/node.go:12 +0x1d\n", "panic:\n\tnode/node.go:12\n"},
		{"logs/a", strings.Repeat("SECRET", 1<<15) + "\n" + `{"level":"info"}`, `{"level":"info"}`},
		{"logs/a", `{"level":"SECRET"}` + strings.Repeat("\n"+`{"level":"info"}`, 10_000), `{"level":"info"}`},
	} {
		if got := write(t, c.file, backends, c.log); !strings.Contains(got, c.want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s for the log %.80q: got %.300q, want %q and no secret", c.file, c.log, got, c.want)
		}
	}
}

func FuzzWrite(f *testing.F) {
	f.Add(`{"level":"info", "a":[ {"b":null}, [] ],"msg":"x"} `)
	f.Fuzz(func(t *testing.T, text string) {
		if got := write(t, "logs/a", text, text+"\n"+`{"level":"last"}`); !strings.HasSuffix(got, `{"level":"last"}`+"\n") {
			t.Errorf("got %q, want the line after %q", got, text)
		}
	})
}
