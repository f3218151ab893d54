// Package markdown reads Markdown. It keeps the source text, finds its headings and tables, and
// converts the HTML within it.
package markdown
