// Package inline handles text within a line. It has the one notation for raised, lowered and struck
// text and for check boxes, which all formats share.
package inline
