// Package debugarchive writes the archive of "agentos debug": the state of a cluster for a bug report,
// without secrets or tenants' content. It keeps only text that is known to be safe, so a field that
// is added elsewhere is omitted until it is listed here.
package debugarchive

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// timeout limits the wait for a node that hangs.
const timeout = 15 * time.Second

// Options say what goes into an archive.
type Options struct {
	// Version is the version of the program that writes the archive.
	Version string
	// Get makes a request as the platform administrator. It must be safe for concurrent use.
	Get func(context.Context, client.Request) (*client.Answer, error)
	// Logs are nodes' logs in JSON, by file name.
	Logs map[string]io.Reader
}

// sources are the requests whose responses become files. Responses in JSON are filtered. The other
// responses have only ids: metric labels, and stack traces without arguments.
var sources = [...]struct{ file, target string }{
	{"ready.json", "/readyz"},
	{"cluster.json", "/v1/admin/cluster"},
	{"peers.json", "/v1/federation/peers?limit=500"},
	{"peerings.json", "/v1/federation/peerings?limit=500"},
	{"backends.json", "/v1/admin/backends"},
	{"backup-targets.json", "/v1/admin/backup-targets"},
	{"metrics.txt", "/metrics"},
	{"goroutines.txt", "/debug/pprof/goroutine?debug=1"},
}

// Write writes a ZIP archive. It omits the files that it can't read, and returns their errors by
// file name.
func Write(ctx context.Context, w io.Writer, o Options) (missing map[string]error, err error) {
	files, missing := fetch(ctx, o)
	files["version.txt"] = []byte(o.Version + "\n")
	for name, log := range o.Logs {
		if files["logs/"+name], err = filterLog(log); err != nil {
			missing["logs/"+name] = err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		cause := fault.Code("unreadable") // an error's text may quote a URL with a password
		if e, ok := errors.AsType[*fault.Error](missing[name]); ok {
			cause = e.Code
		}
		files["errors.txt"] = fmt.Appendf(files["errors.txt"], "%s: %s\n", name, cause)
	}
	archive := zip.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
		if err == nil {
			_, err = file.Write(files[name])
		}
		if err != nil {
			return missing, err
		}
	}
	return missing, archive.Close()
}

func fetch(ctx context.Context, o Options) (files map[string][]byte, missing map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	files, missing = map[string][]byte{}, map[string]error{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, s := range sources {
		requests.Go(func() {
			target, _ := url.Parse(s.target)
			req := client.Request{Method: http.MethodGet, Path: target.Path, Query: target.Query()}
			response, err := o.Get(ctx, req)

			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				missing[s.file] = err
			case strings.HasSuffix(s.file, ".json"):
				files[s.file] = filterResponse(response.Body)
			default:
				files[s.file] = response.Body
			}
		})
	}
	requests.Wait()
	return files, missing
}
