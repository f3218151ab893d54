package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const documentSamples = "../../../agent/document/testdata/"

// sample is a file as people have it.
type sample struct {
	name, content string
	// text is a part of what is read. charset is what the user must choose first, if anything.
	text, charset string
	// advice is a part of each refusal of a file that nobody reads.
	advice string
}

func samples(t *testing.T) []sample {
	contentOf := func(name string) string {
		content, err := os.ReadFile(documentSamples + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}

	further := []sample{
		{name: "Lamp manual.DOCX", content: contentOf("lamp.docx"), text: "Write to Ms Müller."},
		{name: "roadmap.pptx", content: contentOf("roadmap.pptx"), text: "The launch is in May"},
	}
	return append(form.Pick(nil, further), []sample{
		{name: "dates.xlsx", content: contentOf("dates.xlsx"), text: "| Lamp | 2026-03-04 |"},
		{name: "stock.csv", content: "item;price\r\nK\xfchlbox \x80;12\r\n", text: "Kühlbox €", charset: "windows-1252"},
		{name: "old.xls", content: "\xd0\xcf\x11\xe0\x00", advice: "XLSX"},
	}...)
}

// entrance takes a file with a charset, which may be "". It returns what has been read, or else the refusal.
type entrance struct {
	name string
	// encodingAdvice is how a refusal tells users to give a charset there.
	encodingAdvice string
	take           func(path, charset string) (text, refusal string)
}

// TestConsole_FileEntrances sends the same files through every entrance for attachments and documents.
//
// Requirements: O7.
func TestConsole_FileEntrances(t *testing.T) {
	e := &entrances{console: openConsole(t)}
	e.Complete(t, "hello", members(t, `{"conversation":{"id":"reading"}}`))

	for _, way := range []entrance{
		{"a new run", "Choose its encoding", e.newRun},
		{"a conversation", "Choose its encoding", e.conversation},
		{"Files", "Choose its encoding", e.files},
		{"Documents", "choose its encoding", e.documents},
		{"runs create", "--charset", e.runsCreate},
		{"memory load", "--charset", e.memoryLoad},
	} {
		for _, s := range samples(t) {
			path := file(t, s.name, s.content)
			text, refusal := way.take(path, "")

			if s.charset != "" {
				if !strings.Contains(refusal, way.encodingAdvice) {
					t.Errorf("%s in %s: got %q and the refusal %q, want %q", s.name, way.name, text, refusal, way.encodingAdvice)
				}
				text, refusal = way.take(path, s.charset)
			}
			if !strings.Contains(text, s.text) || !strings.Contains(refusal, s.advice) {
				t.Errorf("%s in %s: got %q and the refusal %q, want %q and %q", s.name, way.name, text, refusal, s.text, s.advice)
			}
		}

		if kept := e.Want(t, 200, "GET", "/v1/files", nil).Body; strings.Contains(string(kept), "old.xls") {
			t.Errorf("%s: got the files %s, want no refused one", way.name, kept)
		}
	}

	// One charset is chosen for all files of a form.
	if text, refusal := e.newRun(documentSamples+"roadmap.pptx", "windows-1252"); !strings.Contains(text, "The launch is in May") {
		t.Errorf("with a charset: got %q and the refusal %q, want the presentation's text", text, refusal)
	}
	e.has("main a.tag[download]", "roadmap.pptx")

	e.conversation(documentSamples+"lamp.docx", "")
	e.open("conversations/reading")
	e.has(".chat a.tag", "lamp.docx")
	if got := e.text(".chat .is-user:has(a.tag) pre"); got != "Read this." {
		t.Errorf("got the message %q, want its text once", got)
	}
	e.review("conversation-files", false)
	e.open("files")
	e.review("files", false)
}

type entrances struct {
	*console
	namespaces int
}

// submit sends the open form with a file, and returns the refusal, if any.
func (e *entrances) submit(button, path, charset string) (refusal string) {
	e.attach(path)
	e.enter("charset", charset)
	eval[bool](e.tab, fmt.Sprintf(`document.body.dataset.left = "yes",
		[...document.querySelectorAll("main button")].find(e => e.innerText === %q).click(), true`, button))

	e.await(`!document.body.dataset.left || !!document.querySelector("form [data-problem]")?.innerText`)
	return eval[string](e.tab, `[...document.querySelectorAll("[data-refusal], form .wrong")].map(e => e.innerText).join("")`)
}

// lastAnswer waits for the answer of the newest run. The built-in model repeats what it gets.
func (e *entrances) lastAnswer() (text string) {
	runID := e.Want(e.t, 200, "GET", "/v1/runs?limit=1", nil).Str("runs.0.run_id")
	e.open("runs/" + runID)
	e.await(`document.querySelector("#head .badge").dataset.status === "completed"`)
	return e.Want(e.t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.text")
}

func (e *entrances) newRun(path, charset string) (text, refusal string) {
	e.open("runs/new")
	e.enter("agent", e.Agent, "text", "Read this.")
	if refusal := e.submit("Start", path, charset); refusal != "" {
		return "", refusal
	}
	return e.lastAnswer(), ""
}

func (e *entrances) conversation(path, charset string) (text, refusal string) {
	e.open("conversations/reading")
	e.enter("text", "Read this.")
	if refusal := e.submit("Send", path, charset); refusal != "" {
		return "", refusal
	}
	return e.lastAnswer(), ""
}

// files uploads a file, which a program then attaches to a run.
func (e *entrances) files(path, charset string) (text, refusal string) {
	for _, fileID := range e.fileIDs() {
		e.Want(e.t, 204, "DELETE", "/v1/files/"+fileID, nil)
	}

	e.open("files")
	if refusal := e.submit("Upload", path, charset); refusal != "" {
		return "", refusal
	}

	fileID := e.fileIDs()[0]
	created := e.Do(e.t, "POST", "/v1/agents/"+e.Agent+"/runs",
		harness.JSON(`{"input":{"type":"messages","messages":[{"role":"user","content":[{"type":"file","file_id":%q}]}]}}`, fileID))
	if refusal := created.Str("error.message"); refusal != "" {
		e.Want(e.t, 204, "DELETE", "/v1/files/"+fileID, nil) // the user has chosen to store the file
		return "", refusal
	}
	return e.lastAnswer(), ""
}

func (e *entrances) fileIDs() (ids []string) {
	listed := e.Want(e.t, 200, "GET", "/v1/files", nil)
	for listed.Str(fmt.Sprintf("files.%d.file_id", len(ids))) != "" {
		ids = append(ids, listed.Str(fmt.Sprintf("files.%d.file_id", len(ids))))
	}
	return ids
}

func (e *entrances) newNamespace() string {
	e.namespaces++
	return fmt.Sprint("kb", e.namespaces)
}

func (e *entrances) passages(namespace string) string {
	return string(e.Want(e.t, 200, "GET", "/v1/memory/"+namespace, nil).Body)
}

func (e *entrances) documents(path, charset string) (text, refusal string) {
	namespace := e.newNamespace()
	e.open("documents/new?namespace=" + namespace)
	if refusal := e.submit("Upload", path, charset); refusal != "" {
		return "", refusal
	}
	return e.passages(namespace), ""
}

// command runs the command line, and returns its error output if it fails.
func (e *entrances) command(charset string, args ...string) (refusal string) {
	t := e.t
	if charset != "" {
		args = append(args, "--charset", charset)
	}

	env := []string{"HOME=" + t.TempDir(), "AGENTOS_API_URL=" + e.base, "AGENTOS_KEY_FILE=" + file(t, "key", e.Key)}
	if out := harness.Command(t, soon, t.TempDir(), env, append([]string{suite.Binary(t)}, args...)...); out.Code != 0 {
		return out.Stderr
	}
	return ""
}

func (e *entrances) runsCreate(path, charset string) (text, refusal string) {
	if refusal := e.command(charset, "runs", "create", "--agent", e.Agent, "--text", "Read this.", "--file", path); refusal != "" {
		return "", refusal
	}
	return e.lastAnswer(), ""
}

// memoryLoad loads a directory. A file with an unknown encoding must fail the load also beside another file.
func (e *entrances) memoryLoad(path, charset string) (text, refusal string) {
	directory := filepath.Dir(path)
	if filepath.Ext(path) == ".csv" {
		if err := os.WriteFile(filepath.Join(directory, "notes.txt"), []byte("Lamps are in stock."), 0o600); err != nil {
			e.t.Fatal(err)
		}
	}

	namespace := e.newNamespace()
	if refusal := e.command(charset, "memory", "load", namespace, directory); refusal != "" {
		return "", refusal
	}
	return e.passages(namespace), ""
}
