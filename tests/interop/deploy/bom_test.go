package deploy_test

import (
	"bytes"
	"debug/buildinfo"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// TestBillOfMaterials checks that the release lists exactly the binary's modules, that the checksums
// cover the list, and that nothing in it depends on the build of the tool.
func TestBillOfMaterials(t *testing.T) {
	form.RequireLong(t) // it compiles the tool
	t.Parallel()
	harness.Needs(t, "sha256sum")

	dir := t.TempDir()
	file := deploytest.Build(t, suite.Binary(t), dir, "1.2.0", "bom") + ".cdx.json"
	text := deploytest.Must(os.ReadFile(file))

	type component struct{ Name, Version string }
	var bom struct {
		BOMFormat string
		Metadata  struct {
			Component component
			Tools     []struct{ Hashes []json.RawMessage }
		}
		Components []component
	}
	if err := json.Unmarshal(text, &bom); err != nil {
		t.Fatal(err)
	}
	if bom.BOMFormat != "CycloneDX" || bom.Metadata.Component.Version != "v1.2.0" || bom.Metadata.Tools[0].Hashes != nil {
		t.Errorf("got %s %+v, want CycloneDX for v1.2.0, without the tool's hashes", bom.BOMFormat, bom.Metadata)
	}

	info := deploytest.Must(buildinfo.ReadFile(suite.Binary(t)))
	want := map[string]string{"std": info.GoVersion}
	for _, m := range info.Deps {
		want[m.Path] = m.Version
	}
	got := make(map[string]string)
	for _, c := range bom.Components {
		got[c.Name] = c.Version
	}
	if !maps.Equal(got, want) {
		t.Errorf("got the components\n%v\nwant\n%v", got, want)
	}

	checked := harness.Command(t, bound, dir, nil, "sha256sum", "--check", "SHA256SUMS")
	if want := filepath.Base(file) + ": OK\n"; checked.Stdout != want {
		t.Errorf("sha256sum: got %+v, want %q", checked, want)
	}

	again := deploytest.Build(t, suite.Binary(t), t.TempDir(), "1.2.0", "bom") + ".cdx.json"
	if !bytes.Equal(text, deploytest.Must(os.ReadFile(again))) {
		t.Error("the same binary gives another bill of materials")
	}
}
