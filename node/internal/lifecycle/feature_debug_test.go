//go:build simulation

package lifecycle_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/debugarchive"
	"github.com/nexixai/agentos/internal/inprocess"
)

const debugArchives = "debug archives with metrics and backends"

// checkDebugArchive searches an organisation's debug archive, in which no marker may appear. Real logs
// are searched as they are written, so the archive gets a line whose error quotes a request.
func checkDebugArchive(w *world, o *org) {
	line := `{"level":"warn","logger":"model","msg":"call failed","error":"` + mark("request", 0) + `"}`
	admin, err := client.New(client.Options{
		BaseURL: "http://127.0.0.1", Key: o.operatorKey, Retries: -1,
		HTTP: &http.Client{Transport: &inprocess.Transport{Handler: o.running()[0].node.AdminHandler(), RemoteAddr: "127.0.0.1:1"}},
	})
	w.must(err)
	var archive bytes.Buffer
	missing, err := debugarchive.Write(w.ctx(), &archive, debugarchive.Options{
		Get: admin.Do, Logs: map[string]io.Reader{"node.log": strings.NewReader(line)},
	})
	w.must(err)
	w.checkFlow(sink{kind: debugSink, org: o}, unzipped(w, archive.Bytes()))
	if missing["metrics.txt"] == nil && missing["backends.json"] == nil {
		w.tally[debugArchives]++
	}
}
