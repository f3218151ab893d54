// Package webpage reads HTML as a browser displays it, including the style rules that hide, strike,
// raise or lower text.
//
// HTML isn't converted to Markdown first: Markdown's tables can't hold line breaks or merged cells,
// and its escapes would end up in the passages.
package webpage
