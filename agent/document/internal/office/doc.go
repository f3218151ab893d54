// Package office reads DOCX, XLSX and PPTX files (ECMA-376).
//
// The formats share a bounded decoder for the XML in their ZIP files. Documents and slides also
// share a reader, which builds the input of package tree. Sheets are written directly as tables.
package office
