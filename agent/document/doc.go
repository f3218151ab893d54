// Package document converts PDF, DOCX, HTML, CSV, Markdown and plain text into passages for search.
// docs/reference/documents.md has the rules and limits.
//
// Each format feeds headings, text and tables to one splitter. PDF is parsed by pdftotext in a child
// process. The other parsers run in this one, with limits on nesting and on the number of elements
// that keep their cost linear. HTML isn't converted to Markdown first: Markdown's tables can't hold
// line breaks or merged cells, and its escapes would end up in the passages.
package document
