package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"slices"
)

// heldOutput is how much of a list's output is held back, in bytes. A shorter list is printed whole or
// not at all, and its table has exact columns.
const heldOutput = 1 << 20

// ListPrinter prints what PrintJSON would for an object that begins with lists, without holding their items.
// An object that isn't ended is invalid JSON, so that no program mistakes a part for the whole.
type ListPrinter struct {
	a *App
	// out keeps its first error, which End returns.
	out    *bufio.Writer
	syntax listSyntax
	items  int // of the current list
}

// listSyntax is how a format writes an object with lists.
type listSyntax struct {
	open, beforeName, afterName string
	// first precedes a list's first item, and next all others. empty and last end a list.
	first, next, empty, last string
	// prefix and suffix surround the item in the text of {"list": [item], "end": 0}.
	prefix, suffix string
}

// NewListPrinter begins an object, and its first list.
func (a *App) NewListPrinter(name string) *ListPrinter {
	syntax := listSyntax{
		open: "{\n", beforeName: `  "`, afterName: `": `,
		first: "[\n", next: ",\n", empty: "[],\n", last: "\n  ],\n",
		prefix: "{\n  \"list\": [\n", suffix: "\n  ],\n  \"end\": 0\n}\n",
	}
	if a.yaml {
		syntax = listSyntax{afterName: ":", first: "\n", empty: " []\n", prefix: "list:\n", suffix: "end: 0\n"}
	}

	p := &ListPrinter{a: a, out: bufio.NewWriterSize(a.Out, heldOutput), syntax: syntax}
	p.write(syntax.open, syntax.beforeName, name, syntax.afterName)
	return p
}

// Print adds items to the current list.
func (p *ListPrinter) Print(items ...json.RawMessage) error {
	for _, item := range items {
		text, err := p.a.format(json.RawMessage(slices.Concat([]byte(`{"list":[`), item, []byte(`],"end":0}`))))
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
func (p *ListPrinter) BeginList(name string) {
	p.endList()
	p.write(p.syntax.beforeName, name, p.syntax.afterName)
}

// End ends the current list, and ends the object with the members of rest, which must have at least one.
func (p *ListPrinter) End(rest any) error {
	text, err := p.a.format(rest)
	if err != nil {
		return err
	}

	p.endList()
	p.write(string(bytes.TrimPrefix(text, []byte(p.syntax.open))))
	return p.out.Flush()
}

func (p *ListPrinter) endList() {
	if p.items == 0 {
		p.write(p.syntax.empty)
	} else {
		p.write(p.syntax.last)
	}
	p.items = 0
}

func (p *ListPrinter) write(texts ...string) {
	for _, text := range texts {
		_, _ = p.out.WriteString(text)
	}
}
