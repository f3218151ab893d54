// Package passage cuts the headings, text and tables of a document into passages.
//
// The reader of each format writes to a Splitter, which also counts the work against the limits of
// one file, and collects warnings about what the passages lack.
package passage
