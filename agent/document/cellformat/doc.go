// Package cellformat displays the values of a workbook's cells in their number formats (ECMA-376,
// part 1, 18.8.31).
//
// Excelize writes the digits and the dates, with the names of months and days in each language. This
// package chooses the format's section, and handles literal text, scaling, fractions and separators,
// where the library's result would differ from the displayed value.
//
// The library never gets the uploaded file. Its streaming reader omits fonts and merged cells and
// ignores damaged XML, and its other reader holds a whole sheet in memory, without a deadline.
// Because the library is large, programs pass New to package document, which doesn't import it.
package cellformat
