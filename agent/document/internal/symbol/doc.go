// Package symbol translates the characters of symbol fonts, such as Symbol and Wingdings, into
// Unicode.
package symbol
