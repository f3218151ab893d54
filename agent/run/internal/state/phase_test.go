package state_test

import (
	"encoding/hex"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/run/internal/state"
)

// Only phase.go infers or changes a run's phase. state.go encodes its fields.
func TestPhase_OneOwner(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var users []string
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains([]string{"sinceMS", "resumeMS", "held"}, s.Sel.Name) {
				users = append(users, name)
			}
		}
	}
	if users = slices.Compact(users); !slices.Equal(users, []string{"phase.go", "state.go"}) {
		t.Errorf("the fields of the phase are used in %v", users)
	}
}

// States that released versions wrote mean the same, and are written back byte for byte.
func TestState_ReleasedBytes(t *testing.T) {
	for _, c := range []struct{ waitsFor, stored string }{
		{"", "020702000573746b5f61000000056167745f61000000000000001200d20f000000904e00d00f904e3c0800"},
		{"call", "020702000573746b5f61000000056167745f61000000000000001200d20f000000904e00d00f904e3c0800a01f780e01010600000000026b7600000000000000000001"},
		{"conversation", "010702000573746b5f61000000056167745f6100000000000000120000000000904e00d00f904e3c0800d00f000001000003636e760572756e5f7004000000000000000000000000"},
		{"model", "020702000573746b5f61000000056167745f61000000000000001200d20f000000904e00d00f904e3c0800000000000000000000f02e0000000000000000000000"},
		{"quota", "020702000573746b5f61000000056167745f61000000000000001200d20f000000904e00d00f904e3c080000000000000000000000000572756e5f70077463616c6c5f630101040204060800"},
	} {
		raw, err := hex.DecodeString(c.stored)
		if err != nil {
			t.Fatal(err)
		}
		waitsFor, again, err := state.Reencode(raw)
		if err != nil || string(waitsFor) != c.waitsFor || hex.EncodeToString(again) != c.stored {
			t.Errorf("%s waits for %q, and is written as\n%x (%v)", c.stored, waitsFor, again, err)
		}
	}
}
