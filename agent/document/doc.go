// Package document converts PDF, DOCX, XLSX, PPTX, mail, HTML, CSV, Markdown and plain text into
// passages for search. docs/reference/documents.md has the rules and limits.
//
// This package recognises a file's format, and passes the file to a reader in the directory
// internal. Each reader feeds headings, text and tables to one passage.Splitter. PDF is parsed by
// pdftotext in a child process. The other parsers run in this process, with limits on nesting and
// on the number of elements that keep their cost linear.
//
// A passage must not state a fact that the document lacks. Readers therefore join text through
// inline.Text, which has the one notation for raised, lowered and struck text, and call
// Splitter.Warn for what they can't read.
package document
