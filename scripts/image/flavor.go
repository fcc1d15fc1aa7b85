package main

// flavor is the VARIANT_ID of the image.
func (b *builder) flavor() string { return "default" }
