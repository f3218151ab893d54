package model

// MaxToolImages limits the images that a model gets of one tool result.
const MaxToolImages = 4
