// Identifies the files of this release. gen/embed.c fills in a hash of all of them.

export const RELEASE = '@FILES_HASH@';
