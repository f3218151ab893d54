package node_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/s3server"
)

// TestBackups_HaveNoContent stores the markers of TestViewer_SeesNoContent, and searches for them in all that
// the node writes to a file, a directory, an incremental target and a bucket.
//
// Requirements: N7, T6.
func TestBackups_HaveNoContent(t *testing.T) {
	t.Parallel()
	acme := newProduction(t, "acme")
	globex := newProduction(t, "globex")
	acme.define()
	globex.define()
	acme.forwardTo(globex.organisation)
	acme.sell(globex.organisation)
	acme.markSettings()
	acme.markContent()
	globex.markContent()
	acme.markTrade(globex.organisation)
	acme.markUsers()

	acme.do("POST", "/v1/admin/tenants", `{"tenant_create":{"tenant_id":"tnt_gone","name":"zq9tenantname"}}`)
	acme.do("POST", "/v1/admin/tenants/tnt_gone:disable", "")
	acme.do("DELETE", "/v1/admin/tenants/tnt_gone", "")

	var export bytes.Buffer
	acme.must(acme.admin.ExportTenant(t.Context(), busyTenant, &export))

	// An export lacks secrets, settings and what was deleted, and has the files in Base64.
	const others = "zq9filetext zq9tenantname zq9query zq9header zq9body zq9toolkey zq9toolurl zq9bucketkey zq9session"
	markers := map[string]bool{}
	for _, found := range marker.FindAllString(export.String()+" "+others, -1) {
		markers[found] = true
	}
	if len(markers) < 25 {
		t.Fatalf("got the markers %v, want at least 25", markers)
	}

	written := acme.backUpEverywhere()
	for name, content := range written {
		if kindAtTarget(name) == "" {
			t.Errorf("got the file %s, want only those that the manual lists", name)
		}

		text := slices.Concat([]byte(name), content, acme.decompress(name, content))
		for found := range markers {
			if bytes.Contains(text, []byte(found)) {
				t.Errorf("%s has the marker %s", name, found)
			}
		}
	}
}

// targetKinds are the kinds of files that the test must find, as in "What a target holds".
var targetKinds = []string{".backup", ".backup.files.json", ".files/agentos-", "-deleted-tenants.json", ".json.gz"}

func kindAtTarget(name string) string {
	for _, kind := range targetKinds {
		isCopy := kind == ".files/agentos-" && strings.Contains(name, kind)
		if isCopy || strings.HasSuffix(name, kind) {
			return kind
		}
	}
	return ""
}

// backUpEverywhere returns the files of a backup in each form, by name.
func (o *organisation) backUpEverywhere() map[string][]byte {
	o.Helper()
	dir := o.TempDir()
	bucket := new(s3server.Bucket)
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Path == "/backups/" { // the fake has no listings
			_, _ = io.WriteString(w, "<ListBucketResult><Name>backups</Name></ListBucketResult>")
			return
		}
		bucket.ServeHTTP(w, r)
	}))
	o.Cleanup(s3.Close)

	for name, settings := range map[string]string{
		"whole":       fmt.Sprintf(`"directory":%q`, dir),
		"incremental": fmt.Sprintf(`"directory":%q,"incremental":true`, dir),
		"bucket": fmt.Sprintf(`"s3":{"endpoint":%q,"region":"test","bucket":"backups","access_key_id":"a",
			"secret_access_key":"not-a-real-secret"}`, s3.URL),
	} {
		path := "/v1/admin/backup-targets/" + name
		o.do("PUT", path, `{"backup_target":{`+settings+`}}`)
		o.until(func() string {
			target := o.do("GET", path, "")["backup_target"]
			if failure := member(target, "last_failure"); failure != nil {
				o.Fatalf("%s: got %v, want a backup", name, failure)
			}
			if member(target, "last_backup") == nil {
				return fmt.Sprint("the target has no backup: ", target)
			}
			return ""
		})
	}

	polls := 0
	o.until(func() string {
		if found, _ := filepath.Glob(filepath.Join(dir, "*.json.gz")); len(found) > 0 {
			return ""
		}
		polls++
		if polls%100 == 0 { // a page is copied only once it is countersigned
			o.do("POST", "/v1/admin/backup-targets/whole:run", "")
		}
		return "the target has no billing records"
	})

	var file bytes.Buffer
	_, err := o.admin.Backup(o.Context(), &file, nil)
	o.must(err)

	written := bucket.All()
	written["downloaded.backup"] = file.Bytes()
	o.must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !strings.HasSuffix(path, ".partial") {
			written[path], err = os.ReadFile(path)
		}
		return err
	}))

	counts := map[string]int{}
	for name := range written {
		counts[kindAtTarget(name)]++
	}
	for _, kind := range targetKinds {
		if counts[kind] == 0 || counts[".backup"] < 4 {
			o.Fatalf("got the files %v, want four backups and one of the kind %s", counts, kind)
		}
	}
	return written
}

var base64Text = regexp.MustCompile(`[\w+/-]{16,}`)

// decompress returns the text of a gzipped file, and what that has in Base64.
func (o *organisation) decompress(name string, content []byte) []byte {
	o.Helper()
	if !strings.HasSuffix(name, ".gz") {
		return nil
	}

	r, err := gzip.NewReader(bytes.NewReader(content))
	o.must(err)
	text, err := io.ReadAll(r)
	o.must(err)

	for _, encoded := range base64Text.FindAll(text, -1) {
		for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			text, _ = encoding.AppendDecode(text, encoded) // as far as it is valid
		}
	}
	return text
}
