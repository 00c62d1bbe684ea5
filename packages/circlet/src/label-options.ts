/** These options say where the images' labels come from, if Circlet does not detect it. See docs/train/data.md. */
export interface LabelOptions {
  /** Takes the labels from class folders, from class folders within splits, or from file names. */
  readonly layout?: 'auto' | 'classes' | 'splits' | 'names';
  /** The level of nested folders that is the class: 1 for PERSON/VISIT, `last` for FAMILY/MEMBER, `name` for VISIT/PERSON. */
  readonly classLevel?: 'auto' | 'last' | 'name' | number;
  /** The labels that mean "not identified", as in `auto,stray`. Their images are left out. `keep` leaves out none. */
  readonly unknownLabels?: string;
  /** A regular expression whose groups `id` and `camera` find the identity and the camera in file names. */
  readonly namePattern?: string;
  /** A regular expression whose first group finds the camera in file names. */
  readonly cameraPattern?: string;
  /** Names the columns of a table that lists the images, such as a CSV file, as in `path=file,label=sku`. */
  readonly columns?: string;
  /** The folder that holds the images of a table. The default is the table's folder. */
  readonly imageRoot?: string;
}
