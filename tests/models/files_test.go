package models_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// The smallest contents that have the signs of their formats.
const (
	png = "\x89PNG\r\n\x1a\n\x00picture"
	pdf = "%PDF-1.7\n\x00page"
)

// upload uploads a file and returns its id.
func upload(t *testing.T, tn *harness.Tenant, name, content string) string {
	t.Helper()
	return tn.Want(t, 201, "POST", "/v1/files?name="+name, content, "Content-Type", "-").Str("file.file_id")
}

// asking returns an input with files and a text.
func asking(text string, parts ...map[string]any) map[string]any {
	if text != "" {
		parts = append(parts, map[string]any{"type": "text", "text": text})
	}
	return map[string]any{"input": map[string]any{"type": "messages", "messages": []any{map[string]any{"role": "user", "content": parts}}}}
}

func part(kind, fileID string) map[string]any { return map[string]any{"type": kind, "file_id": fileID} }

// readsPDFs reports whether a service takes PDFs, and the node knows if it doesn't.
func readsPDFs(s vendors.Service) (reads, known bool) {
	reads = slices.Contains([]string{"openai", "azure", "gemini", "mistral", "openrouter", "anthropic", "bedrock"}, s.Name)
	return reads, s.Name != "ollama-v1" // which is connected as if it was OpenAI's
}

// TestFiles checks what arrives at each service when a run's input has an image, a PDF and a text, and that the conversation keeps them.
//
// Requirements: A2, B2.
func TestFiles(t *testing.T) {
	t.Parallel()
	each(t, nil, func(t *testing.T, b *backend) {
		b.agent(t)
		image, text := upload(t, b.Tenant, "scan.png", png), upload(t, b.Tenant, "prices.csv", "lamp;12\n")
		conversation := map[string]any{"id": "c"}
		input := asking("How much is it?", part("image", image), part("file", text))
		input["conversation"] = conversation
		run, _ := b.Complete(t, "", input)
		if said := run.Str("run.output.text"); run.Str("run.status") != "completed" || !strings.Contains(said, "lamp;12") || !strings.HasSuffix(said, "How much is it?") {
			t.Errorf("the model reads %s", run.Body)
		}
		got := b.Calls()[len(b.Calls())-1].Files
		if len(got) != 1 || got[0].MediaType != "image/png" || !bytes.Equal(got[0].Content, []byte(png)) {
			t.Errorf("the model gets %q", got)
		}
		b.Complete(t, "And now?", map[string]any{"conversation": conversation})
		if got := b.Calls()[len(b.Calls())-1].Files; len(got) != 1 {
			t.Errorf("the next turn gets %q", got)
		}

		reads, known := readsPDFs(b.Service())
		run, _ = b.Complete(t, "", asking("Read it.", part("file", upload(t, b.Tenant, "an%20invoice%20(2).pdf", pdf))))
		switch got := b.Calls()[len(b.Calls())-1].Files; {
		case reads && (run.Str("run.status") != "completed" || len(got) != 1 || !bytes.Equal(got[0].Content, []byte(pdf))):
			t.Errorf("of a PDF, the model gets %q: %s", got, run.Body)
		case !reads && known && run.Str("run.error.code") != "unsupported_capability":
			t.Errorf("a PDF for a service that takes none: %s", run.Body)
		}
	})
}

// TestFiles_BlindModel checks that a tier's models which are known to take no images are left out, and that the error says so if there is no
// other.
func TestFiles_BlindModel(t *testing.T) {
	t.Parallel()
	b := connect(t, "mistral")
	server := vendors.Start(t, "mistral")
	server.Add(vendors.Model{ID: "blind-1", Context: 32_768, Blind: true})
	b.attach(t, server)
	image := upload(t, b.Tenant, "scan.png", png)
	b.Want(t, 200, "PUT", "/v1/agents/"+b.Agent, map[string]any{"agent": map[string]any{"name": "blind", "model_ref": b.name + "/blind-1"}})
	run, _ := b.Complete(t, "", asking("What is it?", part("image", image)))
	if run.Str("run.error.code") != "unsupported_capability" || !strings.Contains(run.Str("run.error.message"), "supports the images") {
		t.Errorf("%s", run.Body)
	}
}
