package file

// inspect returns an inspector of a file whose bytes have arrived in pieces of this size.
func inspect(content []byte, piece int, declared, name string) *inspector {
	look := &inspector{declared: declared, name: name}
	for len(content) > 0 {
		n := min(max(piece, 1), len(content))
		look.add(content[:n])
		content = content[n:]
	}
	return look
}

// MediaType returns the type of a file whose bytes arrive in pieces of this size.
func MediaType(content []byte, piece int, declared, name string) string {
	return inspect(content, piece, declared, name).mediaType()
}

// Text returns the media type, the charset and the text of a file in a legacy charset.
func Text(content, declared, name string) (mediaType, charset, text string) {
	var f File
	if inspect([]byte(content), 63, declared, name).describe(&f) != nil {
		return "", "", "refused"
	}
	if f.Charset == "" {
		return "", "", ""
	}
	return f.MediaType, f.Charset, string(f.text([]byte(content)))
}
