/* Mistakes that sim_registry puts back, to show that it finds them. */
#ifndef CNK_REGISTRY_BUGS_H
#define CNK_REGISTRY_BUGS_H

#ifdef CNK_TEST_HOOKS
enum cnk_registry_bug {
    CNK_REGISTRY_BUG_NONE,
    CNK_REGISTRY_BUG_NO_COMPARE,    /* a change is appended wherever the log ends */
    CNK_REGISTRY_BUG_ID_FORGOTTEN,  /* compaction takes the highest id away */
    CNK_REGISTRY_BUG_GAPS_IGNORED,  /* an old image is continued across a compaction */
    CNK_REGISTRY_BUG_KEYS_FORGOTTEN /* a tombstone has only the usual spelling of its key */
};
extern enum cnk_registry_bug cnk_registry_bug;
#define REGISTRY_BUG(b) (cnk_registry_bug == CNK_REGISTRY_BUG_##b)
#else
#define REGISTRY_BUG(b) 0
#endif

#endif
