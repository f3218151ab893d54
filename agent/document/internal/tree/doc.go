// Package tree renders a tree of HTML elements as headings, text and tables.
//
// The readers of HTML, DOCX and PPTX build such a tree, and record in its attributes how each node
// is displayed. Lists, merged cells and formulas are therefore written alike in these formats.
package tree
