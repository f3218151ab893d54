package documents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/docload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// maxPassages limits one upload, which is stored while the browser waits.
const maxPassages = 10_000

// withoutPDF is for somebody who may be unable to install anything on the node.
const withoutPDF = "This node can’t read PDF files because pdftotext isn’t installed. The container image doesn’t include it. " +
	"Run “agentos memory load” on a computer that has pdftotext (from poppler-utils), or upload the document as DOCX or text."

func filesHint() string {
	const formats = "DOCX, XLSX, PPTX, e-mail, HTML, CSV, Markdown or text files, up to 16 MiB in total."
	if _, err := exec.LookPath("pdftotext"); err != nil {
		return formats + " " + withoutPDF
	}
	return "PDF, " + formats
}

type settings struct {
	Namespace string `json:"namespace"`
	Charset   string `json:"charset"`
}

// upload is for administrators, because the node runs parsers on the files.
func upload(q *ui.Request, converters *ui.Converters) error {
	if err := cmp.Or(q.Need("memory:write"), q.Need("tools:write")); err != nil {
		return err
	}
	blank := settings{Namespace: cmp.Or(q.Query("namespace"), defaultNamespace)}
	p := &ui.FormPage{
		Title: "Upload documents", Button: "Upload", Parent: "Documents", ParentPath: pathOf(blank.Namespace),
		Intro: "An uploaded file replaces any document with the same name. " +
			"If the namespace has no search tool yet, a search tool is created, which you can add to your agents.",
		Fields: form.Fields{
			{
				Name: "file", Label: "Files", Kind: form.Files, Required: true,
				Hint: filesHint(),
			},
			{
				Name: "namespace", Label: "Namespace", Required: true,
				Hint: "A namespace is a named collection of documents that are searched together.",
			},
			{
				Name: "charset", Label: "Encoding", Kind: form.Select, Options: ui.Encodings(),
				Hint: "Applies to text files and tables that aren’t Unicode, such as CSV files from Excel.",
			},
		},
	}
	return ui.Form(q, p, blank, func(s settings) error {
		if err := ui.CheckEncoding(s.Charset); err != nil {
			return err
		}
		_, err := q.API.Memories(s.Namespace).Page(q.Context(), "", 1)
		var files []docload.File
		if err == nil {
			err = converters.Run(q, func(ctx context.Context, uploads []ui.Upload) (err error) {
				files, err = convert(ctx, uploads, document.Options{Charset: s.Charset, Upload: true, CellFormats: q.CellFormats})
				return err
			})
		}
		if err != nil {
			return err
		}
		return store(q, s.Namespace, files)
	})
}

// convert splits all uploads into passages, or names the first that can't be loaded.
func convert(ctx context.Context, uploads []ui.Upload, o document.Options) (files []docload.File, err error) {
	total := 0
	for _, u := range uploads {
		f := docload.File{Source: norm.NFC.String(strings.ToValidUTF8(u.Name, "\ufffd"))}
		f.Document, err = document.Split(ctx, f.Source, u.Content, o)
		switch total += len(f.Passages); {
		case document.NeedsCharset(err):
			return nil, fault.Invalid("charset", "%s: %v, or choose its encoding. Nothing was uploaded.", f.Source, err)
		case errors.Is(err, document.ErrNoPDFReader):
			return nil, fault.Invalid("file", "%s: %s Nothing was uploaded.", f.Source, withoutPDF)
		case err != nil:
			return nil, fault.Invalid("file", "%s: %v. Nothing was uploaded.", f.Source, err)
		case len(f.Passages) == 0: // it would delete the stored document
			return nil, fault.Invalid("file", "%s must contain text. Nothing was uploaded.", f.Source)
		case slices.ContainsFunc(files, func(other docload.File) bool { return other.Source == f.Source }):
			return nil, fault.Invalid("file", "The files must have different names; two are called %s.", f.Source)
		case total > maxPassages:
			return nil, fault.Invalid("file", "An upload must have at most %d passages; use agentos memory load.", maxPassages)
		}
		files = append(files, f)
	}
	return files, nil
}

func store(q *ui.Request, namespace string, files []docload.File) error {
	l := docload.Load{Namespace: namespace, Metadata: map[string]string{}}
	if err := l.Store(q.Context(), q.API, files); err != nil {
		f := fault.Of(err)
		return fault.New(f.Code, "%s Passages written so far: %d. Upload again to resume.", f.Message, l.Written).Because(err)
	}
	notes := []string{fmt.Sprintf("Uploaded. Passages: %d written, %d unchanged, %d deleted.", l.Written, l.Unchanged, l.Deleted)}
	for _, f := range l.Skipped {
		notes = append(notes, f.Source+" was skipped: "+f.Reason+".")
	}
	for _, w := range l.Warnings {
		notes = append(notes, w.Source+": "+w.Message+".")
	}
	for _, source := range slices.Sorted(maps.Keys(l.Namesakes)) {
		notes = append(notes, "An earlier document named "+source+" has metadata, so it was not replaced. "+
			"Searches that filter by metadata find only the earlier document.")
	}
	if tools, _ := searchTools(q); tools[namespace] == "" {
		var answer client.Answer
		_, err := q.API.With(client.Call{IfNoneMatch: "*", Answer: &answer}).PutTool(q.Context(), "tool.search_"+namespace, client.Tool{
			Kind: "search", Description: "Searches the documents in “" + namespace + "”.",
			Config: rawjson.MustMarshal(map[string]string{"namespace": namespace}),
		})
		if notes = append(notes, answer.Warnings()...); err != nil {
			notes = append(notes, "No search tool was created: "+fault.Of(err).Message)
		}
	}
	return q.Open(pathOf(namespace), notes...)
}
