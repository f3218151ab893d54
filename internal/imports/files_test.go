package imports_test

import (
	"go/ast"
	"slices"
	"testing"
)

// fileWrites are the functions of package os that create or rename something. rootWrites are those
// methods of os.Root; they are recognised by a receiver with the name root.
var (
	rootWrites = []string{"WriteFile", "Create", "OpenFile", "Rename", "Mkdir", "MkdirAll", "Link", "Symlink"}
	fileWrites = append([]string{"CreateTemp", "MkdirTemp", "CopyFS"}, rootWrites...)
)

// ownWrites lists the packages and files that may call such functions, and why. An empty call stands for all.
var ownWrites = []struct{ path, call, why string }{
	{"internal/durable", "", "it writes for all others"},
	{"tests", "", "they are no part of the product"},
	{"deploy/release", "", "it builds a release, which can be repeated"},
	{"model/known/reduce", "", "it generates a source file"},
	{"storage/replica/reserve.go", "OpenFile", "the file only occupies space; the store syncs through its engine's file system"},
	{"model/backend/credentials.go", "OpenFile", "it only reads"},
	{"backup/place.go", "CreateTemp", "a probe, which is removed"},
	{"backup/s3_upload.go", "CreateTemp", "a buffer, which is removed"},
	{"node/verify.go", "MkdirTemp", "a trial, which is removed"},
	{"node/internal/datadir/datadir.go", "OpenFile", "a lock"},
	{"cmd/agentos/internal/userconfig/userconfig.go", "OpenFile", "a lock"},
	{"cmd/agentos/internal/outfile/outfile.go", "OpenFile", "a pipe or a device"},
	{"cmd/agentos/internal/listprint/spool.go", "CreateTemp", "a buffer, which is removed"},
	{"cmd/agentos/internal/fleet/fleet.go", "OpenFile", "a lock"},
	{"cmd/agentos/internal/fleet/preflight.go", "CreateTemp", "a probe, which is removed"},
	{"cmd/agentos/internal/fleet/process.go", "OpenFile", "a node's log"},
}

// A file that is written without package durable may be lost in a power cut after its command has succeeded.
func TestFileWrites(t *testing.T) {
	used := make([]bool, len(ownWrites))
	for _, f := range parse(t) {
		if f.test {
			continue
		}

		for _, call := range writesIn(f.ast) {
			i := slices.IndexFunc(ownWrites, func(own struct{ path, call, why string }) bool {
				covered := own.call == "" || own.call == call
				return covered && within(f.path, own.path)
			})
			if i < 0 {
				t.Errorf("%s calls %s: use internal/durable, which syncs what it writes", f.path, call)
				continue
			}
			used[i] = true
		}
	}

	for i, own := range ownWrites {
		if !used[i] {
			t.Errorf("%s doesn't write files by itself: remove the exception", own.path)
		}
	}
}

func writesIn(f *ast.File) (calls []string) {
	writes := map[string][]string{"os": fileWrites, "root": rootWrites}
	for n := range ast.Preorder(f) {
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		if receiver, ok := s.X.(*ast.Ident); ok && slices.Contains(writes[receiver.Name], s.Sel.Name) {
			calls = append(calls, s.Sel.Name)
		}
	}
	return calls
}
