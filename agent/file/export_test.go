package file

// MediaType returns the type of a file whose bytes arrive in pieces of this size.
func MediaType(content []byte, piece int, declared, name string) string {
	var look inspector
	for len(content) > 0 {
		n := min(max(piece, 1), len(content))
		look.add(content[:n])
		content = content[n:]
	}
	return look.mediaType(declared, name)
}

// Text returns the media type, the charset and the text of a file in a legacy charset.
func Text(content, declared, name string) (mediaType, charset, text string) {
	var look inspector
	look.add([]byte(content))
	var f File
	var err error
	if f.MediaType, f.Charset, err = look.legacyText(declared, name); err != nil {
		return "", "", "refused"
	}
	if f.Charset == "" {
		return "", "", ""
	}
	decoded, _ := f.text([]byte(content))
	return f.MediaType, f.Charset, string(decoded)
}
