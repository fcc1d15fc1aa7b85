package shipping

// archivedSuffix ends the receipt of a file from an archive, as releases 0.6.0 to 0.8.0 store it. It means nothing.
const archivedSuffix = " archived"
