package document

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"strings"
)

// maxParts is the number of entries that a ZIP file can have.
const maxParts = 100_000

// maxToken is the size of the largest XML token. Attributes take many times their size in memory.
const maxToken = 4 << 20

// archive is the ZIP file of a workbook or a presentation (ECMA-376, part 2).
type archive struct {
	s     *splitter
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

func (s *splitter) openArchive(content []byte) (*archive, error) {
	if bytes.Count(content, []byte("PK\x01\x02")) > maxParts { // before package zip allocates the entries
		return nil, fmt.Errorf("a ZIP file must have at most %d entries", maxParts)
	}

	reader, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, fmt.Errorf("the file is damaged: %w", err)
	}

	a := &archive{s: s, parts: make(map[string]*zip.File)}
	for _, part := range reader.File {
		a.parts[partKey(part.Name)] = part
	}
	return a, nil
}

// partKey removes the differences in how programs spell the name of a part.
func partKey(name string) string {
	if unescaped, err := url.PathUnescape(name); err == nil {
		name = unescaped
	}
	return strings.ToLower(strings.TrimPrefix(strings.ReplaceAll(name, `\`, "/"), "/"))
}

func (a *archive) has(name string) bool { return a.parts[partKey(name)] != nil }

// part returns a part, and counts its size against the limit. Package zip reads no more than is declared.
func (a *archive) part(name string) (*zip.File, error) {
	part := a.parts[partKey(name)]
	if part == nil {
		return nil, fmt.Errorf("the file is damaged: it lacks the part %.100q", name)
	}
	if part.UncompressedSize64 > maxMarkup-a.size {
		return nil, fmt.Errorf("the file's XML must be at most %d MiB when decompressed; split the file", maxMarkup>>20)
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
func (a *archive) visit(name string, v xmlVisitor) error {
	part, err := a.part(name)
	if err != nil {
		return err
	}
	return a.visitPart(part, v)
}

func (a *archive) visitPart(part *zip.File, v xmlVisitor) error {
	if err := a.s.decodeXML(part, v); err != nil {
		return fmt.Errorf("the file is damaged: %.100s: %.200v", part.Name, err)
	}
	return a.s.err
}

// decodeXML streams a part to a visitor, until the part ends or a limit is exceeded.
func (s *splitter) decodeXML(part *zip.File, v xmlVisitor) error {
	content, err := part.Open()
	if err != nil {
		return err
	}
	defer content.Close()

	limited := &io.LimitedReader{R: content}
	decoder := xml.NewDecoder(limited)
	open := []string{"", ""} // so that text outside of the root has an element and a parent
	for s.spend(0, 0) {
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
			if last > maxDepth || len(t.Attr) > maxDepth {
				return fmt.Errorf("elements must be nested at most %d deep, with at most as many attributes", maxDepth)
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
func (a *archive) relationships(name string) (relationships, error) {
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

		a.s.spend(2, len(r.target))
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
