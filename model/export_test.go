package model

// BuildContext lets tests cut a history without a gateway.
var BuildContext = buildContext
