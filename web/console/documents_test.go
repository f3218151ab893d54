package console_test

import (
	"strings"
	"testing"
)

// Nobody can install pdftotext in the container image, so the form and the refusal name another way.
func TestUpload_WithoutPDFReader(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/whoami":    `{"scopes":["memory:write","tools:write"]}`,
		"GET /v1/memory/kb": `{"memories":[],"next_cursor":null}`,
	}))

	page := b.page(base + "/documents/new")
	if want := "agentos memory load"; !strings.Contains(page, want) {
		t.Errorf("got %s, want a hint with %q", page, want)
	}

	fields := map[string]string{"token": token(t, page), "text": "{}", "namespace": "kb"}
	status, page := b.send(base+"/documents/new", fields, "lamp.pdf", "%PDF-")
	if want := "lamp.pdf: This node can’t read PDF files"; status != 400 || !strings.Contains(page, want) {
		t.Errorf("got %d and %s, want 400 and %q", status, page, want)
	}
}

func TestDocuments_Encoding(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/whoami":    `{"scopes":["memory:write","tools:write"]}`,
		"GET /v1/memory/kb": `{"memories":[],"next_cursor":null}`,
	}))

	page := b.page(base + "/documents/new")
	if want := `<option value="windows-1250"`; !strings.Contains(page, want) {
		t.Errorf("got %s, want %s", page, want)
	}

	fields := map[string]string{"token": token(t, page), "text": "{}", "namespace": "kb"}
	status, page := b.send(base+"/documents/new", fields, "cities.csv", "Gda\xf1sk")
	if want := "or choose its encoding"; status != 400 || !strings.Contains(page, want) {
		t.Errorf("got %d and %s, want 400 and %q", status, page, want)
	}
}
