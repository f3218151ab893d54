package office

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// maxParts is the number of entries that a ZIP file can have.
const maxParts = 100_000

// maxToken is the size of the largest XML token. Attributes take many times their size in memory.
const maxToken = 4 << 20

// Archive is the ZIP file of a workbook or a presentation (ECMA-376, part 2).
type Archive struct {
	s     *passage.Splitter
	parts map[string]*zip.File // by partKey
	size  uint64               // of the parts that have been asked for, when decompressed
}

// relationship is a reference from one part to another part.
type relationship struct {
	kind   string // the last segment of its type, such as "worksheet"
	target string
}

// relationships are the references of one part.
type relationships struct {
	byID   map[string]relationship
	byKind map[string]string // the target of the last reference of each kind
}

// Open reads the directory of a ZIP file, whose text will be written to s.
func Open(s *passage.Splitter, content []byte) (*Archive, error) {
	if bytes.Count(content, []byte("PK\x01\x02")) > maxParts { // before package zip allocates the entries
		return nil, fmt.Errorf("a ZIP file must have at most %d entries", maxParts)
	}

	reader, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, fmt.Errorf("the file is damaged: %w", err)
	}

	a := &Archive{s: s, parts: make(map[string]*zip.File)}
	for _, part := range reader.File {
		a.parts[partKey(part.Name)] = part
	}
	return a, nil
}

// MainPart returns the name of the file's main part in lower case, or "" if it is no Office file.
func (a *Archive) MainPart() (string, error) {
	related, err := a.relationships("")
	if err != nil {
		return "", err
	}
	return partKey(related.byKind["officeDocument"]), nil
}

// partKey removes the differences in how programs spell the name of a part.
func partKey(name string) string {
	if unescaped, err := url.PathUnescape(name); err == nil {
		name = unescaped
	}
	return strings.ToLower(strings.TrimPrefix(strings.ReplaceAll(name, `\`, "/"), "/"))
}

func (a *Archive) has(name string) bool { return a.parts[partKey(name)] != nil }

// part returns a part, and counts its size against the limit. Package zip reads no more than is declared.
func (a *Archive) part(name string) (*zip.File, error) {
	part := a.parts[partKey(name)]
	if part == nil {
		return nil, fmt.Errorf("the file is damaged: it lacks the part %.100q", name)
	}
	if part.UncompressedSize64 > passage.MaxMarkup-a.size {
		return nil, fmt.Errorf("the file's XML must be at most %d MiB when decompressed; split the file", passage.MaxMarkup>>20)
	}

	a.size += part.UncompressedSize64
	return part, nil
}

// xmlVisitor receives the content of a part. Only start is required.
type xmlVisitor struct {
	start func(parent string, e xml.StartElement)
	text  func(parent, element string, text []byte)
	end   func(element string) error
}

// visit reads the part with a name.
func (a *Archive) visit(name string, v xmlVisitor) error {
	part, err := a.part(name)
	if err != nil {
		return err
	}
	return a.visitPart(part, v)
}

func (a *Archive) visitPart(part *zip.File, v xmlVisitor) error {
	if err := decodeXML(a.s, part, v); err != nil {
		return fmt.Errorf("the file is damaged: %.100s: %.200v", part.Name, err)
	}
	return a.s.Err()
}

// decodeXML streams a part to a visitor, until the part ends or a limit is exceeded.
func decodeXML(s *passage.Splitter, part *zip.File, v xmlVisitor) error {
	content, err := part.Open()
	if err != nil {
		return err
	}
	defer content.Close()

	limited := &io.LimitedReader{R: content}
	decoder := xml.NewDecoder(limited)
	open := []string{"", ""} // so that text outside of the root has an element and a parent
	for !s.Stopped() {
		limited.N = maxToken
		token, err := decoder.Token()
		switch {
		case limited.N == 0:
			return fmt.Errorf("a tag or a text must be at most %d MiB", maxToken>>20)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}

		last := len(open) - 1
		switch t := token.(type) {
		case xml.StartElement:
			if last > passage.MaxDepth || len(t.Attr) > passage.MaxDepth {
				return fmt.Errorf("elements must be nested at most %d deep, with at most as many attributes", passage.MaxDepth)
			}
			v.start(open[last], t)
			open = append(open, t.Name.Local)
		case xml.CharData:
			if v.text != nil {
				v.text(open[last-1], open[last], t)
			}
		case xml.EndElement:
			open = open[:last]
			if v.end != nil {
				err = v.end(t.Name.Local)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// relationships returns the references of a part, or of the whole file if the name is empty.
func (a *Archive) relationships(name string) (relationships, error) {
	found := relationships{byID: make(map[string]relationship), byKind: make(map[string]string)}
	dir, base := path.Split(name)
	list := dir + "_rels/" + base + ".rels"
	if !a.has(list) {
		return found, nil
	}

	err := a.visit(list, xmlVisitor{start: func(_ string, e xml.StartElement) {
		if e.Name.Local != "Relationship" || xmlAttribute(e, "TargetMode") == "External" {
			return
		}

		r := relationship{kind: path.Base(xmlAttribute(e, "Type")), target: xmlAttribute(e, "Target")}
		if !path.IsAbs(r.target) {
			r.target = path.Join(dir, r.target)
		}

		a.s.Spend(2, len(r.target))
		found.byID[xmlAttribute(e, "Id")] = r
		found.byKind[r.kind] = r.target
	}})
	return found, err
}

// of returns the reference that an element's r:id names. A slide also has an id without a namespace.
func (r relationships) of(e xml.StartElement) relationship {
	for _, a := range e.Attr {
		if a.Name.Local == "id" && a.Name.Space != "" {
			return r.byID[a.Value]
		}
	}
	return relationship{}
}

// xmlFlag returns a boolean attribute, or the fallback if the element lacks it.
func xmlFlag(e xml.StartElement, name string, fallback bool) bool {
	value := xmlAttribute(e, name)
	if value == "" {
		return fallback
	}
	return value == "1" || value == "true"
}

func xmlAttribute(e xml.StartElement, name string) string {
	if i := slices.IndexFunc(e.Attr, func(a xml.Attr) bool { return a.Name.Local == name }); i >= 0 {
		return e.Attr[i].Value
	}
	return ""
}
