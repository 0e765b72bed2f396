/* jemalloc reads its options from this symbol.
 *
 * Return freed pages at once. By default jemalloc keeps them until its next call, and a server that only answers
 * queries never allocates. */
const char *_rjem_malloc_conf = "dirty_decay_ms:0,muzzy_decay_ms:0";
