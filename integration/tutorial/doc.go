// Package tutorial has the drill that follows docs/tutorial.md in an empty directory: make tutorial.
//
// The language of a fenced block says what the drill does with it:
//
//   - console: it types each line that begins with "$ " into one bash. The command must succeed, and
//     print the lines that follow it. The width of blanks does not count. "..." stands for any text
//     in a line, and on a line of its own for any number of lines.
//   - diff: it edits a file. A line "@@" separates hunks. Each hunk must match exactly once.
//   - any other: it writes a file.
//
// The sentence before a block names its file, in backquotes. At the end, the files must equal those
// of examples/tutorial, which make tutorial ARGS=-update rewrites.
//
// The drill replaces the path of the checkout and the addresses. It starts Apache Kafka itself, so
// the command docker does nothing.
package tutorial
