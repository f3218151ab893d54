package a2a

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/strictjson"
)

// Words returns content as a person reads it: the text, a line for each file, the data, and the final
// status, as paragraphs. Content that is nothing but one data part stays JSON.
func (c *Content) Words() string {
	textless := strings.TrimSpace(c.Text) == ""
	if textless && len(c.Data) == 1 && len(c.Files) == 0 && c.Status == nil {
		return string(c.Data[0])
	}

	paragraphs := []string{c.Text}
	for _, f := range c.Files {
		paragraphs = append(paragraphs, f.words())
	}
	for _, data := range c.Data {
		paragraphs = append(paragraphs, "```json\n"+string(strictjson.Readable(data))+"\n```")
	}
	if c.Status != nil {
		paragraphs = append(paragraphs, c.Status.Words())
	}

	return strings.Join(slices.DeleteFunc(paragraphs, func(p string) bool { return p == "" }), "\n\n")
}

// words returns where a file is, or else its text, or else that the reader doesn't get it.
func (f *File) words() string {
	name := cmp.Or(f.Name, "file")
	switch {
	case f.URL != "":
		return fmt.Sprintf("File %q: %s", name, f.URL)
	case f.Text != "":
		return fmt.Sprintf("File %q:\n%s", name, f.Text)
	}
	return fmt.Sprintf("File %q (%d bytes) was attached, but could not be passed on.", name, f.Bytes)
}

// addStatus adds to the content of artifacts what the final status has beyond it. Many agents repeat
// their answer there.
func (c *Content) addStatus(status Content) {
	var rest Content
	if c.onlyFiles() {
		c.Text = cmp.Or(status.Text, c.Text)
	} else if !strings.Contains(c.Text, strings.TrimSpace(status.Text)) {
		rest.Text = status.Text
	}

	for _, data := range status.Data {
		if !slices.ContainsFunc(c.Data, func(other json.RawMessage) bool { return bytes.Equal(data, other) }) {
			rest.Data = append(rest.Data, data)
		}
	}

	for _, f := range status.Files {
		same := func(other File) bool { return f.URL == other.URL && bytes.Equal(f.Content, other.Content) }
		switch {
		case slices.ContainsFunc(c.Files, same):
		case f.URL != "":
			rest.Files = append(rest.Files, f)
		default: // all files that are stored are in one list
			f.Text = ""
			c.Files = append(c.Files, f)
		}
	}

	switch {
	case rest.empty():
	case c.empty():
		*c = rest
	default:
		c.Status = &rest
	}
}
