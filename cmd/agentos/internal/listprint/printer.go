// Package listprint prints long lists as JSON or YAML, in memory that doesn't grow with their length.
package listprint

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"slices"
)

// Held is how much of a list's output is held back, in bytes. A shorter list is printed whole or
// not at all, and its table has exact columns.
const Held = 1 << 20

// Incomplete is the last line of a list that has broken off. No value of JSON or YAML begins with "@", so
// no program mistakes the part for the whole.
const Incomplete = "@ This list is incomplete, because the command has failed.\n"

// Printer prints an object that begins with lists, without holding their items. It must be closed.
type Printer struct {
	format func(any) ([]byte, error)
	// out keeps its first error, which End returns.
	out    *bufio.Writer
	target *watchedWriter // of out
	syntax syntax
	items  int // of the current list
	ended  bool
}

// watchedWriter notes whether anything was written.
type watchedWriter struct {
	out  io.Writer
	used bool
}

func (w *watchedWriter) Write(text []byte) (int, error) {
	w.used = true
	return w.out.Write(text)
}

// syntax is how a format writes an object with lists.
type syntax struct {
	open, beforeName, afterName string
	// first precedes a list's first item, and next all others. empty and last end a list.
	first, next, empty, last string
	// prefix and suffix surround the item in the text of {"list": [item], "end": 0}.
	prefix, suffix string
}

// Options configure a Printer.
type Options struct {
	Out io.Writer
	// Format returns the text of a whole value, indented by two spaces. YAML says that it isn't JSON.
	Format func(any) ([]byte, error)
	YAML   bool
}

// New begins an object, and its first list.
func New(o Options, name string) *Printer {
	s := syntax{
		open: "{\n", beforeName: `  "`, afterName: `": `,
		first: "[\n", next: ",\n", empty: "[],\n", last: "\n  ],\n",
		prefix: "{\n  \"list\": [\n", suffix: "\n  ],\n  \"end\": 0\n}\n",
	}
	if o.YAML {
		s = syntax{afterName: ":", first: "\n", empty: " []\n", prefix: "list:\n", suffix: "end: 0\n"}
	}

	target := &watchedWriter{out: o.Out}
	p := &Printer{format: o.Format, out: bufio.NewWriterSize(target, Held), target: target, syntax: s}
	p.write(s.open, s.beforeName, name, s.afterName)
	return p
}

// Print adds items to the current list.
func (p *Printer) Print(items ...json.RawMessage) error {
	for _, item := range items {
		text, err := p.format(json.RawMessage(slices.Concat([]byte(`{"list":[`), item, []byte(`],"end":0}`))))
		if err != nil {
			return err
		}

		if p.items == 0 {
			p.write(p.syntax.first)
		} else {
			p.write(p.syntax.next)
		}
		p.items++

		if _, err := p.out.Write(text[len(p.syntax.prefix) : len(text)-len(p.syntax.suffix)]); err != nil {
			return err
		}
	}
	return nil
}

// BeginList ends the current list, and begins another.
func (p *Printer) BeginList(name string) {
	p.endList()
	p.write(p.syntax.beforeName, name, p.syntax.afterName)
}

// End ends the current list, and ends the object with the members of rest, which must have at least one.
func (p *Printer) End(rest any) error {
	text, err := p.format(rest)
	if err != nil {
		return err
	}

	p.endList()
	p.write(string(bytes.TrimPrefix(text, []byte(p.syntax.open))))
	p.ended = true
	return p.out.Flush()
}

// Close adds the line Incomplete if a part of the object was printed, but not its end.
func (p *Printer) Close() {
	if p.ended || !p.target.used {
		return
	}

	p.write("\n", Incomplete)
	_ = p.out.Flush() // the caller has an error already
}

func (p *Printer) endList() {
	if p.items == 0 {
		p.write(p.syntax.empty)
	} else {
		p.write(p.syntax.last)
	}
	p.items = 0
}

func (p *Printer) write(texts ...string) {
	for _, text := range texts {
		_, _ = p.out.WriteString(text)
	}
}
