// Package pdf reads PDF files with pdftotext, which runs in a child process.
//
// A PDF has only words and their boxes, from which this package infers lines, rows, tables and
// headings.
package pdf
