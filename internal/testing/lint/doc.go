// Package lint has the house rules as tests: who may import whom, sizes, comments, examples, and
// the links and code blocks of the manual. They read the files of all modules.
package lint
