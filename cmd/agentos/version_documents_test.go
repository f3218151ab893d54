package main

import (
	"os"
	"regexp"
	"testing"
)

// packagedVersion matches the version in the name of a package, or in the image's tag.
var packagedVersion = regexp.MustCompile(`(?:agentos[-:]|newTag: |dist/image:)(\d+\.\d+\.\d+(?:-(?:dev|preview\.\d+))?)`)

// The manifests and the guides name the packages and the image that "make" builds from this source.
func TestVersion_inManifestsAndGuides(t *testing.T) {
	for _, file := range []string{
		"deploy/compose/compose.yaml", "deploy/kubernetes/image/kustomization.yaml",
		"docs/how-to/install.md", "docs/how-to/kubernetes.md", "docs/how-to/upgrade.md", "docs/reference/cluster-files.md",
		"tests/interop/deploy/systemd/guides_test.go", "tests/network/testdata/by-hand.txt",
	} {
		text, err := os.ReadFile("../../" + file)
		if err != nil {
			t.Fatal(err)
		}

		found := packagedVersion.FindAllStringSubmatch(string(text), -1)
		if len(found) == 0 {
			t.Errorf("%s names no package and no image", file)
		}
		for _, m := range found {
			if m[1] != version {
				t.Errorf("%s: got %q, want the version %s", file, m[0], version)
			}
		}
	}
}
