// Package document converts PDF, DOCX, XLSX, PPTX, mail, HTML, CSV, Markdown and plain text into
// passages for search. docs/reference/documents.md has the rules and limits.
//
// Each format feeds headings, text and tables to one splitter. PDF is parsed by pdftotext in a child
// process. The other parsers run in this one, with limits on nesting and on the number of elements
// that keep their cost linear. HTML isn't converted to Markdown first: Markdown's tables can't hold
// line breaks or merged cells, and its escapes would end up in the passages.
//
// A passage must not state a fact that the document lacks. Readers therefore join text through
// markedText, which has the one notation for raised, lowered and struck text, and call warn for what
// they can't read. HTML and Office files become one kind of tree for the renderer. A PDF has only
// words and their boxes, from which the files pdf_*.go infer lines, rows, tables and headings.
package document
