package main

import "os"

func Example_dev() {
	os.Args = []string{"wordcount", "dev", "input.jsonl"}
	main()
	// Output:
	// word-counts  "to"  1
	// word-counts  "be"  1
	// word-counts  "or"  1
	// word-counts  "not"  1
	// word-counts  "to"  2
	// word-counts  "be"  2
}
