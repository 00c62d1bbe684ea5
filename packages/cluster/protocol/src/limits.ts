/**
 * The maximum size of a control message. The member list of 1,000 workers takes a third of it. A larger message closes
 * the connection or raises `CIRCLET_PROTOCOL_MESSAGE`.
 */
export const MAX_CONTROL_BYTES = 1_048_576;

/**
 * The maximum number of fields and list entries in a control message. It bounds memory, since an empty entry takes 2
 * bytes encoded and about 100 decoded. Exceeding it raises `CIRCLET_PROTOCOL_MESSAGE`.
 */
export const MAX_CONTROL_FIELDS = 65_536;

/**
 * The maximum UTF-8 length of the name in a data frame's header. A longer name aborts the process group with
 * `CIRCLET_PROTOCOL_MESSAGE`.
 */
export const MAX_FRAME_NAME_BYTES = 1_024;
