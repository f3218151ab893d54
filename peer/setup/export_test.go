package setup

// DecodeBundle is what Open does after it has decrypted.
var DecodeBundle = decodeBundle
